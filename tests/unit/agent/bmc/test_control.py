"""Power, boot device and virtual media, through the real sushy and ipmitool."""

import logging
import socket
import threading

import pytest
from pydantic import SecretStr

from agent.bmc import ipmi, redfish_session
from agent.bmc.control import connect
from agent.bmc.model import BmcError, Identity, LoginRejectedError, WrongServerError
from agent.core.process import ProcessResult
from tests import bmcs
from tests.bmcs import PASSWORD, Recorded, ipmi_sim, redfish

SERVER, MAC, IMAGE = Identity(serial="SRV1234"), "52:54:00:00:00:01", "http://192.0.2.1/media/a.iso"


@pytest.fixture(autouse=True)
def no_password_is_logged(caplog, monkeypatch):
    monkeypatch.setattr(redfish_session, "BUSY_SECONDS", 0)
    caplog.set_level(logging.DEBUG)
    yield
    assert "Qx7" not in " ".join(each.getMessage() for each in caplog.get_records("call"))


def reset(bmc, rejected=None, expected=SERVER):
    with connect(bmc, set() if rejected is None else rejected) as connection:
        connection.require(expected)
        connection.reset()


@pytest.mark.parametrize("vendor", bmcs.VENDORS)
def test_a_server_boots_once_from_the_network_and_from_media(vendor, tmp_path):
    mock = vendor(SERVER.serial, (MAC.upper(),), is_on=True, image="http://192.0.2.9/old.iso")
    with redfish(mock, tmp_path) as bmc, connect(bmc, set()) as connection:
        connection.require(SERVER)
        driver = connection.driver
        assert driver.list_macs() == (MAC,)
        driver.insert_media(IMAGE)
        for device in ("network", "media"):
            connection.set_power(False)
            driver.set_boot_device(device)
            connection.set_power(True)
        driver.eject_media("http://192.0.2.2/")
        assert mock.image == IMAGE
        driver.eject_media("http://192.0.2.1/")
        connection.reset()
        driver.set_locator(True)
        assert driver.list_faults() == []
    assert mock.events == ["off", "Pxe", "off", "Cd", "off", "None"]
    assert (mock.image, mock.locator, mock.sessions) == ("", True, set())


@pytest.mark.parametrize("vendor", [Recorded, bmcs.Hpe, bmcs.Ami])
def test_a_wrong_password_is_sent_once(vendor, tmp_path):
    mock, rejected = vendor(SERVER.serial, is_on=True), set()
    with redfish(mock, tmp_path) as bmc:
        wrong = bmc.model_copy(update={"password": SecretStr("Qx7 wrong")})
        for reason in ("password is wrong", "could lock the account"):
            with pytest.raises(LoginRejectedError, match=reason):
                reset(wrong, rejected)
        assert mock.events == ["rejected"]
        reset(bmc, rejected)


@pytest.mark.parametrize(
    "vendor, change, reason",
    [
        (Recorded, {"fingerprint": "0" * 64}, "not the pinned one\n.*No password was sent"),
        (Recorded, {"fingerprint": None}, "none is pinned"),
        (bmcs.Expired, {}, "its password has expired"),
        (bmcs.Forgetful, {}, "the login has expired"),
    ],
)
def test_a_refused_connection_resets_nothing(vendor, change, reason, tmp_path):
    mock = vendor(SERVER.serial, is_on=True)
    with redfish(mock, tmp_path) as bmc, pytest.raises(BmcError, match=reason) as raised:
        reset(bmc.model_copy(update=change))
    assert not mock.events and PASSWORD not in str(raised.value)


@pytest.mark.parametrize("serial", ["SRV9999", "To Be Filled By O.E.M.", ""])
def test_another_or_an_unknown_server_is_not_reset(serial, tmp_path):
    mock = Recorded(serial, is_on=True)
    with redfish(mock, tmp_path) as bmc, pytest.raises(WrongServerError, match="SRV1234"):
        reset(bmc)
    assert not mock.events and not mock.sessions


def test_a_bmc_that_hangs_or_is_gone(tmp_path, monkeypatch):
    monkeypatch.setattr(redfish_session, "TIMEOUTS", (5, 0.2))
    mock, ended = Recorded(SERVER.serial), threading.Event()
    mock.respond = lambda *_: ended.wait(30) and bmcs.refuse(503)
    with redfish(mock, tmp_path) as bmc:
        with pytest.raises(BmcError, match="does not respond in time"):
            reset(bmc)
        ended.set()
    with pytest.raises(BmcError, match="cannot be reached"):
        reset(bmc)


def test_ipmi_boots_a_server_from_the_network(tmp_path, monkeypatch):
    commands, run = [], ipmi.run
    monkeypatch.setattr(ipmi, "run", lambda argv, **x: commands.append(argv) or run(argv, **x))
    with ipmi_sim(tmp_path) as bmc, connect(bmc, set()) as connection:
        connection.require(Identity(uuid=bmcs.IPMI_UUID))
        connection.driver.set_boot_device("network")
        assert connection.set_power(True) and connection.driver.list_faults() == []
        connection.reset()
        assert connection.set_power(False) and not connection.set_power(False)
        with pytest.raises(BmcError, match="no virtual media"):
            connection.driver.insert_media(IMAGE)
    assert (tmp_path / "events").read_text() == "boot pxe\npower 1\nreset 1\npower 0\n"
    assert "Qx7" not in str(commands)


def test_ipmi_resets_nothing_after_an_error(tmp_path, monkeypatch):
    with ipmi_sim(tmp_path) as bmc:
        for change in ({"password": SecretStr("Qx7-wrong")}, {"username": "another"}):
            with pytest.raises(LoginRejectedError):
                reset(bmc.model_copy(update=change))
        with pytest.raises(WrongServerError):
            reset(bmc, expected=Identity(uuid=bmcs.IPMI_UUID.replace("aa", "bb")))
    assert (tmp_path / "events").read_text() == ""
    monkeypatch.setattr(ipmi, "COMMAND_SECONDS", 0.3)
    with socket.socket(type=socket.SOCK_DGRAM) as silent, pytest.raises(BmcError, match="in time"):
        silent.bind(("127.0.0.1", 0))
        reset(bmc.model_copy(update={"url": f"ipmi://127.0.0.1:{silent.getsockname()[1]}"}))


@pytest.mark.parametrize("suite", ipmi.CIPHER_SUITES)
def test_ipmi_keeps_its_cipher_suite_after_a_failed_session(tmp_path, monkeypatch, suite):
    run, commands = ipmi.run, [""]

    def run_on_busy_bmc(argv, **options):
        commands.append(argv[-1])
        at = argv.index("-C") + 1
        if argv[at] == suite and commands[-2] != "on":
            return run([*argv[:at], "3", *argv[at + 1 :]], **options)
        reason = "insufficient resources for session" if argv[at] == suite else "invalid role"
        said = f"Error in open session response message : {reason}\n{ipmi.NO_SESSION}"
        return ProcessResult(argv, 1, "", said)

    monkeypatch.setattr(ipmi, "run", run_on_busy_bmc)
    with ipmi_sim(tmp_path) as bmc, connect(bmc, set()) as connection:
        assert connection.set_power(True)
    assert commands[-3:] == ["on", "status", "status"]
