"""OpenStack's Redfish emulator, which was not written for Slipway's client."""

import subprocess
from contextlib import suppress

import pytest

from agent.bmc.control import connect
from agent.bmc.model import Bmc, BmcError, Identity, LoginRejectedError
from agent.core.process import run
from agent.core.wait import wait_until
from image.serve.certificate import load_self_signed
from tests.bmcs import IPMI_UUID as UUID
from tests.pypi import install_from_pypi
from tests.serve.process import free_ports

pytestmark = pytest.mark.matrix
MAC = "52:54:00:00:00:01"
HASH = "import bcrypt; print('slipway:' + bcrypt.hashpw(b'secret', bcrypt.gensalt(4)).decode())"


def test_power_boot_device_and_media(tmp_path, server):
    venv = install_from_pypi(tmp_path, ["sushy-tools", "legacy-cgi"])
    (port,), certificate = free_ports(1), load_self_signed(tmp_path, "127.0.0.1")
    (tmp_path / "users").write_text(run([venv / "bin/python", "-c", HASH]).stdout)
    system = {"uuid": UUID, "name": "a", "power_state": "Off", "nics": [{"mac": MAC}]}
    settings = {
        "LISTEN_IP": "127.0.0.1",
        "LISTEN_PORT": port,
        "SSL_CERT": str(certificate.certificate),
        "SSL_KEY": str(certificate.key),
        "AUTH_FILE": str(tmp_path / "users"),
        "STATE_DIR": str(tmp_path / "state"),
        "FAKE_SYSTEMS": [system],
    }
    (tmp_path / "conf").write_text(
        "".join(f"SUSHY_EMULATOR_{x} = {y!r}\n" for x, y in settings.items())
    )
    login = {
        "url": f"https://127.0.0.1:{port}",
        "fingerprint": certificate.fingerprint,
        "username": "slipway",
    }
    bmc = Bmc(**login, password="secret")

    def is_up():
        with suppress(BmcError), connect(bmc, set()):
            return True

    argv = [venv / "bin/sushy-emulator", "--fake", "--config", tmp_path / "conf"]
    with subprocess.Popen(argv, env={"TMPDIR": str(tmp_path)}) as emulator:
        try:
            wait_until(is_up, 60, "sushy-tools")
            with pytest.raises(LoginRejectedError), connect(Bmc(**login, password="wrong"), set()):
                pass
            with connect(bmc, set()) as connection:
                connection.require(Identity(uuid=UUID))
                driver, system = connection.driver, connection.driver._system
                assert driver.list_macs() == (MAC,)
                driver.insert_media(f"{server.http}/netboot/live/vmlinuz")
                for device, target in (("network", "Pxe"), ("media", "Cd")):
                    driver.set_boot_device(device)
                    assert system.boot.target.value == target
                assert connection.set_power(True) and connection.set_power(False)
                driver.eject_media(server.http)
                assert not any(each.inserted for each in driver._list_drives())
                driver.set_locator(True)
        finally:
            emulator.kill()
