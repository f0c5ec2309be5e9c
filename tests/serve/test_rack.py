"""`slipway serve install` and the page Power, with simulated servers behind emulated BMCs."""

import pty
import re
import signal
import subprocess
import sys
import threading
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass

import httpx
import pytest

from agent import __version__
from agent.bmc import section
from agent.configuration import read_section
from agent.core.errors import TransientError
from agent.core.template import render
from agent.core.wait import wait_until
from agent.lifecycle.first_boot.steps.bmc import BmcStep
from agent.lifecycle.first_boot.webhook import WebhookTarget
from image.serve.netboot_scripts import BLANK_MENU, BOOT_IMAGE
from image.tryout.bmc import USERNAME
from installer.answers.load import load_answer
from installer.plan.webhook import serialize_webhook_settings
from tests.bmcs import PASSWORD, Recorded, redfish
from tests.serve.process import (
    TOP,
    Serving,
    fork,
    free_ports,
    make_site,
    serving,
    site_text,
    stop,
    wait_until_it_answers,
)
from tests.serve.simulated import SimulatedMachine, identity, mac_of, trusting
from tests.unit.agent.configuration.members import Members
from tests.unit.image.serve.samples import CLUSTER

SECONDS = 120
INSTALL = (sys.executable, "-m", "image", "serve", "install")


@dataclass
class Simulated(Recorded):
    """Its server installs itself if it is told to boot the installer."""

    machine: SimulatedMachine | None = None
    url: str = ""
    menu: str = ""

    def load(self, url):
        if url:
            self.url, headers = url, {"Range": f"bytes=100-{99 + len(BLANK_MENU)}"}
            self.menu = httpx.get(url, headers=headers).text.replace("'", " ")

    def start(self, device):
        super().start(device)
        if self.machine and device != "None":
            threading.Thread(target=self.install, args=(device,)).start()

    def install(self, device):
        machine = self.machine
        with httpx.Client(verify=trusting(), timeout=SECONDS) as client:

            def boots():
                script = self.menu if device == "Cd" else client.get(machine.boot_url()).text
                return machine.understand(script) == "install"

            wait_until(boots, SECONDS, "the installer")
            machine.take(client.send(machine.answer_request()))
            for reports in (machine.installation, machine.agent):
                for document in reports():
                    client.send(machine.report(document)).raise_for_status()


class Rack:
    def __init__(self, folder, stack):
        self.folder, self.stack, self.tables = folder, stack, ""
        self.ports = free_ports(2)
        (folder / "bmc-password").write_text(f"{PASSWORD}\n")

    def add(self, number, *, named=None, boots=True, more="", **state):
        machine = SimulatedMachine(number, f"http://127.0.0.1:{self.ports[0]}") if boots else None
        mock = Simulated(f"SIM{number:05}", (mac_of(number),), machine=machine, **state)
        bmc = self.stack.enter_context(redfish(mock, self.folder))
        self.tables += (
            f'[[machines]]\nname = "server{number}"\nmatch.serial = "SIM{named or number:05}"\n'
            f'bmc = {{ url = "{bmc.url}", fingerprint = "{bmc.fingerprint}"{more} }}\n'
        )
        return mock

    def format_site(self, *ports):
        text = site_text(*ports, "by-hand").replace("[server]", "[server]\nboot-timeout = 5")
        return (
            f'{text}[bmc]\nusername = "{USERNAME}"\npassword-file = "bmc-password"\n{self.tables}'
        )

    def install(self, *words):
        if not (self.folder / "site.toml").exists():
            make_site(self.folder, self.format_site(*self.ports))
            (self.folder / "netboot" / BOOT_IMAGE).write_bytes(bytes(100) + BLANK_MENU + bytes(100))
        argv = [*INSTALL, *words, "--site"]
        done = subprocess.run(
            [*argv, self.folder / "site.toml"],
            cwd=TOP,
            stdin=subprocess.DEVNULL,
            capture_output=True,
            text=True,
            timeout=SECONDS,
        )
        said = done.stdout + done.stderr
        assert PASSWORD not in said and "Traceback" not in said and "/media/" not in said
        return done.returncode, said

    @contextmanager
    def serving(self):
        """Run the netboot server with the site and the state that `install` has left."""
        http, https = f"http://127.0.0.1:{self.ports[0]}", f"https://127.0.0.1:{self.ports[1]}"
        server = Serving(self.folder, http, https, fork(self.folder))
        try:
            wait_until_it_answers(server)
            yield server
        finally:
            stop(server.process, signal.SIGTERM)

    def decline(self):
        """Answer the command's question with no, on a terminal, and return the question."""
        ours, theirs = pty.openpty()
        with open(ours, "r+b", buffering=0) as keyboard, open(theirs, "r+b", 0) as terminal:
            keyboard.write(b"n\n")
            argv = [*INSTALL, "--site", self.folder / "site.toml"]
            done = subprocess.run(argv, cwd=TOP, stdin=terminal, stderr=terminal, timeout=SECONDS)
            assert done.returncode == 1
            return keyboard.read(4096).decode()


@pytest.fixture
def rack(tmp_path):
    with ExitStack() as stack:
        yield Rack(tmp_path, stack)


def test_servers_with_problems_do_not_hold_up_the_others(rack):
    good = [rack.add(1), rack.add(2, more=', boot = "media"')]
    silent = rack.add(3, boots=False)
    spared = [rack.add(4, named=9), rack.add(5, is_on=True)]
    locked = rack.add(6, password="another")
    status, said = rack.install("--yes")
    assert status == 1 and "4 of 6 servers need attention" in said
    for reason in (
        "server1: ready as node",
        "server2: ready as node",
        "server3: it has not asked for its answer file in 5 seconds. Its BMC says: the server is",
        "server4: the BMC reports a server with serial number SIM00004",
        "server5: it is on, and may be in use",
        "server6: the BMC rejects the login",
    ):
        assert reason in said, said
    events = [each.events for each in (*good, silent, *spared, locked)]
    assert events == [["Pxe"], ["Cd"], ["Pxe"], [], [], ["rejected"]]
    address = good[1].machine.answers[0]["network"]["cidr"].partition("/")[0]
    assert f"ip={address}::10.0.0.1:255.255.0.0" in good[1].menu and not good[1].image
    assert "--reset needs confirmation" in rack.install("--reset")[1]
    # Even --reset leaves a ready node alone.
    assert rack.install("--yes", "--reset", "server1", "server5")[0] == 0
    assert (good[0].events, spared[1].events) == (["Pxe"], ["off", "Pxe"])
    stored = (x for x in rack.folder.rglob("*") if x.is_file() and x.name != "bmc-password")
    assert not [each for each in stored if PASSWORD.encode() in each.read_bytes()]


def test_the_page_asks_before_it_cuts_the_power(rack, client):
    mock = rack.add(1, boots=False, is_on=True)
    with serving(rack.folder, rack.format_site) as server:
        client.base_url, client.follow_redirects = server.https, True
        assert "server1" not in client.get("/power").text
        client.post("/login", data={"password": "let me in"})
        wait_until(lambda: "Power off server1" in client.get("/power").text, SECONDS, "the BMC")
        page = client.get("/power").text
        form = dict(re.findall(r'name="(token|server)" value="(.*?)"', page))
        assert "Guests on it are killed" in client.post("/power/off", data=form).text
        assert client.post("/power/off", data=form | {"token": "", "sure": "yes"}).is_error
        assert not mock.events
        client.post("/power/off", data=form | {"sure": "yes"})
        wait_until(lambda: "Power on server1" in client.get("/power").text, SECONDS, "power-off")
        assert mock.events == ["off"] and "Qx7" not in page + server.log


def test_a_node_fetches_its_bmc_unless_the_files_are_old(rack, client, tmp_path, monkeypatch):
    Members(tmp_path, monkeypatch).standalone.add("node1")
    monkeypatch.setattr(section, "IN_USE", tmp_path / "in-use")
    for number in (1, 2):
        rack.add(number, boots=False)
    rack.tables += f'{CLUSTER}approve = "on-sight"\n'

    def install(number, files):
        """The client always claims to be old."""
        script = render(
            "netboot/tree/boot.ipxe", version=files, parameters=(), sums_sha256="", seconds=1
        )
        (rack.folder / "netboot/boot.ipxe").write_text(script)
        said = {"iso": {"release": "0.4.0"}}
        machine = SimulatedMachine(number, server.http)
        wait_until(lambda: f"Power on server{number}" in client.get("/power").text, SECONDS, "BMC")
        machine.understand(client.get(machine.boot_url()).text)
        headers = {"Authorization": machine.answer_request().headers["Authorization"]}
        machine.take(reply := client.post("/answer", json=identity(number) | said, headers=headers))
        return machine, reply.content

    with serving(rack.folder, rack.format_site) as server:
        client.base_url, client.follow_redirects = server.https, True
        client.post("/login", data={"password": "let me in"})
        machine, answer = install(1, __version__)
        assert PASSWORD.encode() not in answer and PASSWORD.encode() in install(2, "0.4.0")[1]
        shown = {"Authorization": f"Bearer {machine.parameters['slipway.events-token']}"}
        assert client.post("/bmc", headers=shown).status_code == 401
        hook = load_answer(answer, "answer", "json").answer.webhook
        (stored,) = serialize_webhook_settings(hook).values()
        step = BmcStep("node1", WebhookTarget.model_validate_json(stored.get_secret_value()))
        assert step.observe() and step._fetch()
        step.act()
        assert read_section(section.SECTION)["node1"].password.get_secret_value() == PASSWORD
        assert not step.observe()
        client.send(machine.report({"stage": "ready"})).raise_for_status()
        with pytest.raises(TransientError, match="401"):
            step._fetch()


def test_a_node_is_erased_only_after_a_question_that_counts_it(rack, client):
    """The node is held, and later its erasure is pending while it is off."""
    mock = rack.add(1)
    assert rack.install("--yes")[0] == 0
    machine, mock.machine, mock.is_on = mock.machine, None, False
    with rack.serving() as server:
        client.base_url, client.follow_redirects = server.https, True
        client.post("/login", data={"password": "let me in"})
        wait_until(lambda: "Power on server1" in client.get("/power").text, SECONDS, "the BMC")

        def read_form(page):
            return dict(re.findall(r'name="(token|server|sure)" value="(.*?)"', page))

        token = {"token": read_form(client.get("/power").text)["token"]}
        client.post("/machines/1/retry", data=token | {"erase": "yes"})
        client.post("/machines/1/hold", data=token)
        page = client.get("/power").text
        assert "erasure pending" in page
        question = client.post("/power/install", data=read_form(page)).text
        assert "<h1>Install again and erase 1 node?" in question and "are erased" in question
        # A question is void once somebody else has decided.
        for command in ("keep", "retry", "hold"):
            client.post(f"/machines/1/{command}", data=token | {"erase": "yes"})
        client.post("/power/install", data=read_form(question))
        assert client.get("/api/machines").json()["machines"][0]["state"] == "held"
        question = client.post("/power/install", data=read_form(client.get("/power").text)).text
        client.post("/power/install", data=read_form(question))
        wait_until(lambda: mock.events == ["Pxe", "Pxe"], SECONDS, "the boot")
    mock.machine, mock.is_on = machine, False
    assert "This erases 1 node, with all guests: server1." in rack.decline()
    assert mock.events == ["Pxe", "Pxe"]
    status, said = rack.install("--yes")
    assert (status, machine.installs) == (0, 2) and "install; erases its node" in said
