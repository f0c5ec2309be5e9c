"""No machine that holds a node gets an erasing answer without the question that says so."""

from __future__ import annotations

import html
import random
import re
from collections import Counter
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import pytest
from starlette.testclient import TestClient

from image.serve import address_probe
from image.serve.app import create_application
from image.serve.load_site import load_site
from image.serve.machine_api import MachineApi, ServerUrls
from image.serve.page import session
from image.serve.page.views import WebUiHandlers
from image.serve.rack.records import allow_installation
from image.serve.states import TransitionRefusedError
from image.serve.store import StateDatabase
from tests.serve.process import make_site, site_text
from tests.serve.simulated import SimulatedMachine, event, identity, mac_of

HTTP, HTTPS = "http://192.0.2.1", "https://192.0.2.1"
FAILURE = {"event": "failure", "error": {"message": "no disk"}}
AGENT_FAILURE = {"stage": "failed", "unmet": ["no pool"]}


@dataclass
class Page:
    """The application, as a user who has logged in. The site file approves all, and erases."""

    client: TestClient
    store: StateDatabase
    token: str

    def list_machines(self) -> list[dict[str, Any]]:
        return self.client.get("/api/machines").json()["machines"]

    def read(self, number: int = 1) -> dict[str, Any]:
        (found,) = (x for x in self.list_machines() if mac_of(number) in x["macs"])
        return found

    def post(self, path: str, **form: object) -> Any:
        return self.client.post(path, data={"token": self.token, **form})

    def press(self, button: str, *chosen: dict[str, Any]) -> str:
        """Return the question, or "" if there is none."""
        keys = [f"{x['id']} {x['state']}" for x in chosen]
        return self.post(f"/machines/{button}", machine=keys).text

    def confirm(self, question: str) -> None:
        (path,) = re.findall('action="(/machines/.+?)"', question)
        self.post(path, sure="yes", machine=re.findall('"machine" value="(.+?)"', question))

    def boot(self, machine: SimulatedMachine) -> str:
        return machine.understand(self.client.get(machine.boot_url()).text)

    def ask(self, machine: SimulatedMachine) -> str:
        """Boot the installer, and return what its answer permits."""
        assert self.boot(machine) == "install"
        machine.take(self.client.send(machine.answer_request()))
        return machine.answers[-1]["wipe"]

    def report(self, machine: SimulatedMachine, *documents: Any) -> None:
        for document in documents:
            self.client.send(machine.report(document)).raise_for_status()

    def install(self, number: int, *last: Any) -> SimulatedMachine:
        machine = SimulatedMachine(number, HTTP)
        self.ask(machine)
        self.report(machine, *machine.installation(), *last)
        return machine


@pytest.fixture
def page(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[Page]:
    async def find_none(*_: object) -> frozenset[str]:
        return frozenset()

    monkeypatch.setattr(address_probe, "addresses_in_use", find_none)
    make_site(tmp_path, site_text(80, 443, "on-sight"), 0)
    loaded, store = load_site(tmp_path / "site.toml"), StateDatabase(tmp_path / "state.sqlite")
    sessions = session.load_sessions_and_password(tmp_path, tmp_path / "password")[0]
    urls = ServerUrls(HTTP, HTTPS, f"{HTTP}/netboot", "ab" * 32)
    api = MachineApi(store, loaded, urls, tmp_path / "netboot")
    app = create_application(api, *WebUiHandlers(store, sessions).routes())
    with TestClient(app, HTTPS, follow_redirects=False) as client:
        client.cookies.set(session.COOKIE, cookie := sessions.new())
        yield Page(client, store, sessions.form_token(cookie))
    store.close()


def read_title(question: str) -> str:
    (title,) = re.findall("<h1>(.*)</h1>", question)
    return title


def test_retry_of_a_mixed_selection_counts_the_nodes(page: Page) -> None:
    blank = SimulatedMachine(1, HTTP)
    page.ask(blank)
    page.report(blank, FAILURE)
    for number in (2, 3):
        page.install(number, {"stage": "ready"})
    question = page.press("retry", *page.list_machines())
    assert read_title(question) == "Install again and erase 2 nodes?"
    assert ">Install again and erase 2 nodes</button>" in question
    assert re.findall(r"<strong>(\w+)", question) == ["node2", "node3", "node1"]
    page.confirm(question)
    assert [page.read(number)["erase_pending"] for number in (1, 2, 3)] == [False, True, True]


def test_hold_does_not_forget_a_node(page: Page) -> None:
    machine = page.install(1, AGENT_FAILURE)
    page.press("hold", page.read())
    assert page.boot(machine) == "wait" and "holds a node" in page.client.get("/").text
    assert read_title(page.press("retry", page.read())) == "Install again and erase 1 node?"
    assert not page.press("approve", page.read())
    assert (page.boot(machine), page.read()["reason"]) == ("disk", "no pool")


def test_a_pending_erasure_is_shown_and_can_be_taken_back(page: Page) -> None:
    machine = page.install(1, {"stage": "ready"})
    page.install(2)
    page.confirm(page.press("retry", page.read()))
    assert page.boot(machine) == "install"
    page.press("hold", page.read())
    for path in ("/?state=erasing", "/machines/1"):
        text = page.client.get(path).text
        assert ">erasure pending</span>" in text and "Keep node" in text and "node2" not in text
    assert read_title(page.press("approve", page.read())) == "Install again and erase 1 node?"
    assert not page.press("keep", page.read())
    # Its installer has booted meanwhile.
    assert page.client.send(machine.answer_request()).json() == {"start": "disk"}
    assert (page.read()["state"], page.boot(machine)) == ("ready", "disk")
    assert "erasure pending" not in page.client.get("/").text


def test_a_node_that_is_kept_has_gone_on_meanwhile(page: Page) -> None:
    machine = page.install(1)
    page.confirm(page.press("retry", page.read()))
    page.report(machine, {"stage": "ready"})
    assert (page.read()["state"], page.read()["erase_pending"]) == ("approved", True)
    page.press("keep", page.read())
    assert page.read()["state"] == "ready"


@pytest.mark.parametrize("planned", [False, True])
def test_a_reinstallation_that_fails_early_can_be_repeated(page: Page, planned: bool) -> None:
    machine = page.install(1, {"stage": "ready"})
    page.confirm(page.press("retry", page.read()))
    page.ask(machine)
    page.report(machine, *[event("message", text="plan made")] * planned, FAILURE, FAILURE)
    assert (page.boot(machine), page.read()["erase_pending"]) == ("disk", False)
    text = page.client.get("/").text
    assert "Install again node1" in text and ("Keep node" in text) != planned
    page.confirm(page.press("retry", page.read()))
    assert page.ask(machine) == "selected"


def test_a_program_must_say_that_it_erases(page: Page) -> None:
    machine = page.install(1)
    refused = page.post("/machines/1/retry")
    assert refused.status_code == 409 and "erase 1 node" in refused.json()["error"]
    assert page.boot(machine) == "disk"
    page.post("/machines/1/retry", erase="yes")
    page.post("/machines/1/hold")
    assert page.post("/machines/1/approve").status_code == 409
    page.post("/machines/1/approve", erase="yes")
    assert page.ask(machine) == "selected"


def test_a_question_is_void_for_a_node_that_it_did_not_count(page: Page) -> None:
    machine = SimulatedMachine(1, HTTP)
    page.ask(machine)
    page.report(machine, FAILURE)
    page.install(2)
    question = page.press("retry", *page.list_machines())
    page.report(machine, *machine.installation(), AGENT_FAILURE)
    page.confirm(question)
    assert [page.read(number)["state"] for number in (1, 2)] == ["failed", "approved"]


def test_a_merged_record_leaves_its_node_but_not_the_consent(page: Page) -> None:
    """The server has a new NIC, and its installer does not tell what is on the disks."""
    page.install(1)
    page.confirm(page.press("retry", page.read()))
    other = SimulatedMachine(1, HTTP)
    other.understand(page.client.get(other.boot_url().replace(mac_of(1), mac_of(2))).text)
    said = identity(1)
    said["network_interfaces"] += identity(2)["network_interfaces"]
    bearer = {"Authorization": other.answer_request().headers["authorization"]}
    assert page.client.post("/answer", json=said, headers=bearer).json() == {"start": "disk"}
    (merged,) = page.list_machines()
    assert (merged["has_node"], merged["erase_pending"], merged["boot"]) == (True, False, "disk")


@dataclass
class Hardware:
    """The truth about a server with two NICs, whatever the netboot server believes.

    Attributes:
        node: The ID of the finished node on its disk.
        given_up: A user has confirmed its erasure, and no installer has used that yet.
        work: What its installer or agent does next.
    """

    number: int
    node: str = ""
    given_up: bool = False
    work: Iterator[None] = field(default_factory=lambda: iter(()))

    @property
    def macs(self) -> list[str]:
        return [mac_of(self.number), mac_of(self.number + 100)]

    def describe(self) -> dict[str, Any]:
        links = [{"link": f"eno{index}", "mac": mac} for index, mac in enumerate(self.macs)]
        return identity(self.number, self.node) | {"network_interfaces": links}


class History:
    """Users, BMCs, boots and reports in random order. Some reports get lost."""

    def __init__(self, page: Page, seed: int) -> None:
        self.page, self.random = page, random.Random(seed)
        self.servers = [Hardware(number) for number in (1, 2)]
        self.questions: list[str] = []
        self.counts: Counter[str] = Counter()

    def step(self) -> None:
        server, shown = self.random.choice(self.servers), self.page.list_machines()
        (action,) = self.random.choices(
            ("work", "boot", "press", "confirm", "program", "bmc"), (10, 3, 5, 3, 1, 1)
        )
        (button,) = self.random.choices(
            ("approve", "retry", "hold", "keep", "forget"), (4, 5, 4, 1, 1)
        )
        if action == "boot" or not shown:
            server.work = self.boot(server)
        if action in ("work", "boot") or not shown:
            next(server.work, None)
        elif action == "press":
            chosen = self.random.sample(shown, self.random.randint(1, len(shown)))
            if question := self.page.press(button, *chosen):
                self.questions.append(question)
            elif button == "keep":
                self.take_back([x for x in chosen if x["state"] != "installing"])
        elif action == "confirm" and self.questions:
            self.confirm(self.questions.pop(self.random.choice((0, -1, -1))))
        elif action == "program":
            self.page.post(f"/machines/{self.random.choice(shown)['id']}/{button}")
        elif action == "bmc":
            number = self.random.choice(shown)["id"]
            with suppress(TransitionRefusedError):
                self.page.store.change(lambda db: allow_installation(db, number)).result(30)

    def take_back(self, records: list[dict[str, Any]]) -> None:
        for record in records:
            if record["erase_pending"]:
                self.find(record["macs"][0]).given_up = False
                self.counts["taken back"] += 1

    def find(self, text: str) -> Hardware:
        (server,) = (
            x for x in self.servers if re.search("|".join((*x.macs, f"SIM0+{x.number}")), text)
        )
        return server

    def confirm(self, question: str) -> None:
        """Only the machines that the question says to erase, and counts, are given up."""
        cards = [x for x in html.unescape(question).split("<li") if "are erased" in x]
        counted = re.search(r"erase (\d+) node", read_title(question))
        assert len(cards) == (int(counted[1]) if counted else 0)
        for card in cards:
            self.find(card).given_up = True
        self.page.confirm(question)

    def boot(self, server: Hardware) -> Iterator[None]:
        loader, client = SimulatedMachine(server.number, HTTP), self.page.client
        url = loader.boot_url().replace(loader.mac, self.random.choice(server.macs))
        if loader.understand(client.get(url).text) != "install":
            return
        yield
        bearer = {"Authorization": loader.answer_request().headers["authorization"]}
        while (reply := client.post("/answer", json=server.describe(), headers=bearer)).is_error:
            self.counts["sent to its disk"] += reply.status_code == 409
            if reply.status_code != 425:
                return
            yield
        loader.take(reply)
        erases = reply.json()["wipe"] == "selected"
        if erases and server.node:
            assert server.given_up, f"the node of server {server.number} is erased unasked"
            self.counts["erased"] += 1
        is_heard = self.random.random() < 0.8
        for document in self.install(server, erases):
            if is_heard and self.random.random() < 0.9:
                client.send(loader.report(document))
            yield

    def install(self, server: Hardware, erases: bool) -> Iterator[dict[str, Any]]:
        if (server.node and not erases) or self.random.random() < 0.2:
            yield FAILURE
            return
        yield event("message", text="plan made")
        server.node, server.given_up = "", False
        yield event("message", text="disks ready")
        if self.random.random() < 0.1:
            yield FAILURE
            return
        server.node = f"node {self.random.random()}"
        yield {"event": "success", "machine": server.describe()}
        yield self.random.choice(({"stage": "ready"}, AGENT_FAILURE))


@pytest.mark.parametrize("seed", range(3))
def test_random_actions_erase_no_node_unasked(page: Page, seed: int) -> None:
    history = History(page, seed)
    for _ in range(700):
        history.step()
    assert all(history.counts[x] for x in ("erased", "taken back", "sent to its disk"))
