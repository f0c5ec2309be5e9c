"""What machines and people are told over HTTP, without the sockets and nginx in front."""

from __future__ import annotations

import hashlib
import html
import json
import re
import shutil
import sqlite3
import time
from collections.abc import Collection, Iterator
from contextlib import closing
from pathlib import Path
from typing import Any

import pytest
from starlette.testclient import TestClient

from image.serve import address_probe, machines, web
from image.serve.app import create_application
from image.serve.load_site import load_site
from image.serve.machine_api import MachineApi, ServerUrls
from image.serve.page import session
from image.serve.page.session import COOKIE, Sessions
from image.serve.page.views import WebUiHandlers
from image.serve.reports import MAXIMUM_LOGS
from image.serve.store import StateDatabase
from tests.serve.process import make_site, site_text
from tests.serve.simulated import SimulatedMachine, identity, mac_of

HTTP, HTTPS = "http://192.0.2.1", "https://192.0.2.1"
FINGERPRINT = "ab" * 32
PASSWORD = "let me in"


@pytest.fixture(scope="module")
def sessions(tmp_path_factory: pytest.TempPathFactory) -> Sessions:
    """Those who know PASSWORD."""
    folder = tmp_path_factory.mktemp("sessions")
    (folder / "password").write_text(PASSWORD)
    return session.load_sessions_and_password(folder, folder / "password")[0]


@pytest.fixture
def client(tmp_path: Path, sessions: Sessions) -> Iterator[TestClient]:
    make_site(tmp_path, site_text(80, 443, "by-hand"), 0)
    loaded, store = load_site(tmp_path / "site.toml"), StateDatabase(tmp_path / "state.sqlite")
    addresses = ServerUrls(HTTP, HTTPS, f"{HTTP}/netboot", FINGERPRINT)
    api = MachineApi(store, loaded, addresses, tmp_path / "netboot")
    app = create_application(api, *WebUiHandlers(store, sessions).routes())
    with TestClient(app, HTTPS, raise_server_exceptions=False, follow_redirects=False) as opened:
        yield opened
    store.close()


@pytest.fixture
def token(client: TestClient, sessions: Sessions) -> str:
    """What the forms of the page carry for who has logged in."""
    client.cookies.set(COOKIE, sessions.new())
    found = re.search(r'name="token" value="([^"]+)"', client.get("/").text)
    assert found
    return found[1]


def boots(machine: SimulatedMachine, client: TestClient) -> str:
    return machine.understand(client.get(machine.boot_url()).text)


def shown(client: TestClient, number: int = 0) -> dict[str, Any]:
    """A machine as other programs see it."""
    found: dict[str, Any] = client.get("/api/machines").json()["machines"][number]
    return found


def test_an_address_at_which_somebody_answers_is_not_given(
    client: TestClient, token: str, monkeypatch: pytest.MonkeyPatch, tmp_path: Path
) -> None:
    async def at_others(addresses: Collection[str], macs: Collection[str]) -> frozenset[str]:
        return frozenset(addresses) & {"10.0.0.10", "10.0.0.11"}

    monkeypatch.setattr(address_probe, "addresses_in_use", at_others)
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post(f"/machines/{shown(client)['id']}/approve", data={"token": token})
    boots(machine, client)
    answer = client.send(machine.answer_request()).json()
    assert answer["network"]["cidr"] == "10.0.0.12/16"
    # The two answers that were not sent do not count as served.
    with closing(sqlite3.connect(tmp_path / "state.sqlite")) as db:
        assert db.execute("SELECT count(*) FROM served").fetchone() == (1,)


def test_the_way_of_a_machine(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    assert boots(machine, client) == "wait"
    number = shown(client)["id"]
    pressed = client.post(f"/machines/{number}/approve", data={"token": token})
    assert (pressed.status_code, pressed.headers["location"]) == (303, "/")
    assert boots(machine, client) == "install"
    assert machine.parameters["slipway.answer-timeout"] == "86400"
    for name in ("answer", "events"):
        assert machine.parameters[f"slipway.{name}"] == f"{HTTPS}/{name}"
        assert machine.parameters[f"slipway.{name}-fingerprint"] == FINGERPRINT
    machine.take(client.send(machine.answer_request()))
    hook = machine.answers[0]["webhook"]
    assert (hook["url"], hook["cert-fingerprint"]) == (f"{HTTPS}/events", FINGERPRINT)
    percents, steps = [], set()
    for document in (*machine.installation(), *machine.agent()):
        assert client.send(machine.report(document)).status_code == 204
        seen = shown(client)
        percents.append(seen["percent"])
        steps.add(seen["step"])
    assert percents == sorted(percents)
    assert {"unpack node.squashfs", "restart", "agent", "ready"} <= steps
    assert {1, 5, 10, 35, 60, 70, 85, 100} <= set(percents)
    ready = shown(client)
    assert (ready["state"], ready["name"]) == ("ready", "node1.example.org")
    stages = [stage["state"] for stage in ready["stages"]]
    assert stages[-3:] == ["approved", "installing", "installed"]
    assert (ready["macs"], ready["serial"]) == ([machine.mac], "SIM00001")
    assert ready["uuid"] == identity(1)["dmi"]["system"]["uuid"]
    assert ready["last"]["kind"] == "ready"
    # It says what the button does to a disk that has a system.
    assert "Install again" in client.get("/").text
    assert boots(machine, client) == "disk"


def test_grub_is_told_the_same(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    address = machine.boot_url().replace("ipxe", "grub")
    assert "(http,192.0.2.1)/boot/grub" in client.get("/grub/grub.cfg").text
    new = client.get(address).text
    # The server may have forgotten it.
    assert "/EFI/slipway/" in new and "sleep" in new and "slipway.answer" not in new
    client.post("/machines/1/approve", data={"token": token})
    assert machine.understand(client.get(address).text.replace("'", "")) == "install"
    machine.take(client.send(machine.answer_request()))
    client.send(machine.report({"event": "success"}))
    told = client.get(address).text
    assert "/EFI/slipway/" in told and "slipway.answer" not in told


def test_a_node_that_the_server_does_not_know_is_left_alone(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP, nodes=("a",))
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    assert boots(machine, client) == "install"
    told = client.send(machine.answer_request())
    assert (told.status_code, told.json()) == (409, {"start": "disk"})
    assert boots(machine, client) == "disk"
    assert "there is a node on sda" in client.get("/").text
    form = {"token": token, "machine": "1 installed"}
    assert "sda 100 GB with a node" in client.post("/machines/retry", data=form).text
    client.post("/machines/retry", data=form | {"sure": "yes"})
    assert boots(machine, client) == "install"
    machine.take(client.send(machine.answer_request()))
    assert machine.answers[0]["wipe"] == "selected"


def test_ipxe_comes_back_with_its_address(client: TestClient) -> None:
    first = client.get("/boot/ipxe").text
    assert f"{HTTP}/boot/ipxe?mac=${{netX/mac}}" in first
    machine = SimulatedMachine(1, HTTP)
    assert machine.boot_url() in client.get(machine.boot_url()).text


def test_why_a_machine_waits_is_told_to_it_and_on_the_page(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    client.post("/machines/1/hold", data={"token": token})
    told = client.send(machine.answer_request())
    assert (told.status_code, told.headers["retry-after"]) == (425, "10")
    assert "waits to be approved" in told.json()["error"]
    assert shown(client)["reason"] == told.json()["error"]
    client.post("/machines/1/approve", data={"token": token})
    assert client.send(machine.answer_request()).status_code == 200
    assert shown(client)["reason"] == ""


def test_requests_that_are_refused(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    bearer = {"Authorization": f"Bearer {machine.parameters['slipway.answer-token']}"}
    events = {"Authorization": f"Bearer {machine.parameters['slipway.events-token']}"}
    for path, headers, content, status in (
        ("/answer", {}, b"{}", 401),
        ("/answer", events, b"{}", 400),
        ("/answer", bearer, b"{", 400),
        ("/answer", bearer, b" " * (1 << 20), 400),
        ("/answer", bearer, b" " * ((1 << 20) + 1), 413),
        ("/events", events, b" " * ((4 << 20) + 1), 413),
        ("/logs", events, b" " * ((4 << 20) + 1), 413),
        ("/events", bearer, b'{"event": "start"}', 401),
        ("/logs", bearer, b"text", 401),
        ("/boot/ipxe?mac=1", {}, None, 405),
    ):
        assert client.post(path, content=content, headers=headers).status_code == status
    told = client.get("/boot/ipxe?mac=1", headers={"Accept": "text/html"})
    assert (told.status_code, told.headers["content-type"][:10]) == (400, "text/plain")
    assert "hardware address" in told.text
    assert client.get("/boot/ipxe?mac=1").json()["hint"].startswith("Expected mac=")


def test_logs_are_kept_and_the_newest_is_shown_first(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    headers = {"Authorization": f"Bearer {machine.parameters['slipway.events-token']}"}
    for number in range(1, MAXIMUM_LOGS + 3):
        text = f"log <{number}>".encode() + b"\xff"
        assert client.post("/logs?source=agent", content=text, headers=headers).status_code == 204
    assert shown(client)["logs"] == [f"/logs/{x}" for x in range(MAXIMUM_LOGS + 2, 2, -1)]
    assert client.get(f"/logs/{MAXIMUM_LOGS + 2}").text == f"log <{MAXIMUM_LOGS + 2}>\ufffd"
    assert client.get("/logs/1").status_code == 404
    assert f"slipway_logs_total {MAXIMUM_LOGS + 2}.0\n" in client.get("/metrics").text


def test_guesses_count_at_whichever_door(client: TestClient) -> None:
    guesses = [client.get("/api/machines", auth=("anyone", str(n))) for n in range(6)]
    assert [each.status_code for each in guesses] == [401] * 5 + [429]
    assert client.post("/login", data={"password": PASSWORD}).status_code == 429


def test_only_who_knows_the_password_sees_the_page(client: TestClient) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    for path in ("/", "/machines/1", "/logs/1"):
        response = client.get(path)
        assert (response.status_code, response.headers["location"]) == (303, "/login")
    assert client.get("/live").status_code == 403
    refused = client.get("/api/machines")
    assert (refused.status_code, refused.headers["www-authenticate"]) == (
        401,
        'Basic realm="Slipway"',
    )
    assert client.get("/api/machines", auth=("anyone", "wrong")).status_code == 401
    assert client.get("/api/machines", auth=("anyone", PASSWORD)).status_code == 200
    wrong = client.post("/login", data={"password": "wrong"})
    assert wrong.status_code == 403 and "password is wrong" in wrong.text
    assert not client.cookies
    assert client.post("/machines/1/approve", data={"token": ""}).headers["location"] == "/login"
    entered = client.post("/login", data={"password": PASSWORD})
    assert (entered.status_code, entered.headers["location"]) == (303, "/")
    found = re.search(r'name="token" value="([^"]+)"', client.get("/").text)
    assert found
    token = found[1]
    forged = {"Cookie": f"{COOKIE}={client.cookies[COOKIE]}0"}
    with TestClient(client.app, HTTPS, follow_redirects=False) as other:
        assert other.get("/", headers=forged).headers["location"] == "/login"
        assert other.get("/api/machines", headers=forged).status_code == 401
    for sent in ({}, {"token": token + "x"}):
        assert client.post("/machines/1/approve", data=sent).status_code == 403
        assert client.post("/logout", data=sent).status_code == 403
    assert client.post("/machines/1/approve", content=b"token=\xff").status_code == 403
    assert shown(client)["state"] == "seen"
    copied = {"Cookie": f"{COOKIE}={client.cookies[COOKIE]}"}
    assert client.get("/api/machines", headers=copied).status_code == 200
    left = client.post("/logout", data={"token": token})
    assert client.get("/api/machines", headers=copied).status_code == 401
    assert (left.status_code, left.headers["location"]) == (303, "/login")
    assert client.get("/").status_code == 303


def test_the_cookie_stays_with_the_browser_and_the_server(client: TestClient) -> None:
    given = client.post("/login", data={"password": PASSWORD}).headers["set-cookie"].lower()
    assert given.startswith("__host-slipway=")
    flags = {"secure", "httponly", "samesite=strict", "path=/"}
    assert flags | {f"max-age={session.SESSION_SECONDS}"} <= set(given.split("; "))
    (token,) = set(re.findall(r'name="token" value="([^"]+)"', client.get("/").text))
    taken = client.post("/logout", data={"token": token}).headers["set-cookie"].lower()
    assert flags | {"max-age=0"} <= set(taken.split("; "))


def test_one_button_for_many(client: TestClient, token: str) -> None:
    for number in (1, 2, 10):
        boots(SimulatedMachine(number, HTTP), client)
    form = {"token": token, "machine": ["1 seen", "2 seen", "3 ready", "x"]}
    assert client.post("/machines/approve", data=form).status_code == 303
    assert {shown(client, x)["id"]: shown(client, x)["state"] for x in range(3)} == {
        1: "approved",
        2: "approved",
        3: "seen",
    }
    assert client.post("/machines/unknown", data=form).status_code == 400
    assert client.post("/machines/hold", data={"machine": "1 approved"}).status_code == 403


def test_what_erases_a_disk_asks_first(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    machine.take(client.send(machine.answer_request()))
    client.send(machine.report({"event": "success"}))
    form = {"token": token, "machine": "1 installed"}
    asked = client.post("/machines/retry", data=form)
    assert asked.status_code == 200 and "are erased" in asked.text and "SIM00001" in asked.text
    assert shown(client)["state"] == "installed"
    client.post("/machines/retry", data=form | {"sure": "yes"})
    assert shown(client)["state"] == "approved"


def listed(client: TestClient, query: str = "/") -> list[str]:
    """The machines on the page, by their names, in their order."""
    return re.findall(r'aria-label="Choose ([^"]+)"', client.get(query).text)


def test_machines_are_looked_for(client: TestClient, token: str) -> None:
    for number in (3, 1, 2):
        boots(SimulatedMachine(number, HTTP), client)
    macs = [mac_of(number) for number in (1, 2, 3)]
    assert listed(client) == macs
    assert listed(client, "/?words=sim00002+52:54") == [macs[1]]
    client.post("/machines/1/hold", data={"token": token})
    assert listed(client, "/?state=held") == [macs[2]]
    assert listed(client, "/?state=held&words=nothing") == []


def test_only_what_has_changed_is_sent_again(client: TestClient, token: str) -> None:
    for number in (1, 2):
        boots(SimulatedMachine(number, HTTP), client)
    assert listed(client, f"/?since={time.time() + 10}") == []
    text = client.get("/?state=held&since=1").text
    assert text.count(" hidden></tr>") == 2 and 'data-count="0"' in text


def test_a_long_page_begins_with_some_rows(
    client: TestClient, token: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Its script fetches the others, and without scripts the browser goes on to the whole page."""
    for number in (1, 2, 3):
        boots(SimulatedMachine(number, HTTP), client)
    monkeypatch.setattr("image.serve.page.listing.FIRST_ROWS", 2)
    macs = [mac_of(number) for number in (1, 2, 3)]
    assert listed(client, "/?words=52:54+sim") == macs[:2]
    text = client.get("/?words=52:54+sim").text
    assert 'data-now="0.0" data-count="3"' in text
    (whole,) = re.findall(r'content="0; url=([^"]+)"', text)
    assert listed(client, html.unescape(whole)) == macs
    assert 'content="15"' in client.get(html.unescape(whole)).text


def test_a_machine_that_is_gone_is_forgotten(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    assert client.post("/machines/1/unknown", data={"token": token}).status_code == 400
    assert client.post("/machines/1/retry", data={"token": token}).status_code == 409
    assert client.post("/machines/1/forget", data={"token": token}).status_code == 303
    assert client.get("/api/machines").json() == {"machines": []}
    for command in ("forget", "approve"):
        assert client.post(f"/machines/1/{command}", data={"token": token}).status_code == 404
    assert client.get("/machines/1").status_code == 404


def test_what_was_served_is_shown_without_secrets(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    answer = client.send(machine.answer_request())
    machine.take(answer)
    page = client.get("/machines/1")
    assert hashlib.sha256(answer.content).hexdigest() in page.text
    assert "node1.example.org" in page.text and "approve was pressed" in page.text
    assert "not so secret" not in page.text
    assert page.headers["cache-control"] == "no-store"
    assert "default-src 'none'" in page.headers["content-security-policy"]
    assert 'class="state installing"' in client.get("/").text
    metrics = client.get("/metrics").text
    assert 'slipway_machines{state="installing"} 1.0\n' in metrics
    assert "slipway_answers_served_total 1.0\n" in metrics
    told = {line.split()[2]: line.split()[3] for line in metrics.splitlines() if "# TYPE" in line}
    names = {re.split("[ {]", line)[0] for line in metrics.splitlines() if line[0] != "#"}
    assert {name.removesuffix("_sum").removesuffix("_count") for name in names} == set(told)
    assert told["slipway_install_seconds"] == "summary"


def test_a_time_that_is_none_gets_all_machines(client: TestClient, token: str) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    assert mac_of(1) in client.get("/?since=yesterday").text


def test_without_netboot_files_people_are_told_how_to_get_them(
    client: TestClient, token: str, tmp_path: Path
) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    shutil.rmtree(tmp_path / "netboot")
    told = client.get(machine.boot_url())
    assert told.status_code == 500 and "slipway build" in told.json()["hint"]


def test_a_defect_is_in_the_log_and_not_in_the_answer(
    client: TestClient,
    token: str,
    monkeypatch: pytest.MonkeyPatch,
    caplog: pytest.LogCaptureFixture,
) -> None:
    monkeypatch.setattr(machines, "all_machines", lambda _: {}["a secret"])
    told = client.get("/api/machines")
    assert told.status_code == 500 and "its log tells more" in told.json()["error"]
    assert "a secret" not in told.text and "a secret" in caplog.text


def test_what_needs_no_password(client: TestClient) -> None:
    assert client.get("/healthz").text == "ok\n"
    form = client.get("/login")
    assert form.status_code == 200
    assert 'name="password"' in form.text and "password is wrong" not in form.text


def test_who_forgets_a_machine_is_asked_first(client: TestClient, token: str) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    form = {"token": token, "machine": "1 seen"}
    assert mac_of(1) in client.post("/machines/forget", data=form).text
    assert shown(client)["state"] == "seen"
    client.post("/machines/forget", data=form | {"sure": "yes"})
    assert client.get("/api/machines").json() == {"machines": []}


def test_what_a_machine_says_of_itself_is_no_part_of_the_page(
    client: TestClient, token: str
) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    said = identity(1)
    said["disks"] = [{"name": "sda", "model": "<b>", "serial": "S1", "size_bytes": 10**12}, "x"]
    asked = machine.answer_request()
    client.post(asked.url, json=said, headers={"Authorization": asked.headers["authorization"]})
    text = client.post("/machines/retry", data={"token": token, "machine": "1 installing"}).text
    assert "sda 1000 GB &lt;b&gt; S1" in text and "begins again when it restarts" in text


def test_the_words_of_the_buttons(client: TestClient, token: str) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    assert {"Approve", "Hold"} <= set(re.findall(r">(\w+)</button>", client.get("/").text))
    assert "Forget" not in client.get("/").text
    asked = client.post("/machines/forget", data={"token": token, "machine": "1 seen"})
    assert ">Forget</button>" in asked.text and "Its name is free then" in asked.text
    assert client.get("/static/page.js").status_code == 200


def test_what_other_programs_are_told(client: TestClient, token: str) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    found = shown(client)
    assert " ".join(found) == (
        "id name state boot attempt percent step reason fqdn macs serial uuid seen changed stages "
        "last logs has_node erase_pending"
    )
    assert list(found["last"]) == ["time", "kind", "text"]
    assert client.get("/api/machines").headers["cache-control"] == "no-store"
    metrics = client.get("/metrics")
    assert metrics.headers["content-type"].startswith("text/plain; version=0.0.4")
    assert 'slipway_machines{state="ready"} 0.0\n' in metrics.text
    assert metrics.text.endswith("_count 0.0\nslipway_install_seconds_sum 0.0\n")
    assert "slipway_events_total 1.0\n" in metrics.text
    assert all(len(x.split()) > 3 for x in metrics.text.splitlines() if x.startswith("#"))


@pytest.mark.parametrize("path", ["/machines/approve", "/machines/1/approve"])
def test_the_history_says_from_where_a_button_was_pressed(client, token: str, path: str) -> None:
    boots(SimulatedMachine(1, HTTP), client)
    form = {"token": token, "machine": "1 seen"}
    client.post(path, data=form, headers={web.CLIENT_HEADER: "192.0.2.9"})
    assert shown(client)["last"]["text"] == "approve was pressed, at 192.0.2.9"


@pytest.mark.parametrize("error", [web.AmbiguousMatchError, web.AnswerRenderError, web.StoreError])
def test_machines_are_told_to_ask_again_for_what_a_person_can_mend(error: type) -> None:
    assert web.STATUS[error] == 503


ODD_VALUES = ([], {}, [[]], [{}], None, True, 10**400, -1.5, "\ud800", ["\udfff"], {"\ud800": 1})


def with_odd_values(document: Any) -> Iterator[Any]:
    """The document with each of its values in turn replaced by each odd value."""
    yield from ODD_VALUES
    if isinstance(document, dict):
        for key, value in document.items():
            yield from ({**document, key: odd} for odd in with_odd_values(value))
    elif isinstance(document, list) and document:
        yield from ([odd] for odd in with_odd_values(document[0]))


def test_no_report_or_identity_is_an_internal_error(client: TestClient, token: str) -> None:
    machine = SimulatedMachine(1, HTTP)
    boots(machine, client)
    client.post("/machines/1/approve", data={"token": token})
    boots(machine, client)
    disks = {"disks": [{"name": "sda", "size_bytes": 1, "node": "n"}]}
    said = {key: identity(1)[key] for key in ("dmi", "network_interfaces")}
    for path, kind, document in [
        ("/answer", "answer", said | {"disks": [{"size_bytes": 1}], "cpu": {"model": "x"}}),
        ("/events", "events", {"phase": "message", "path": ["a"], "text": "b"}),
        ("/events", "events", {"event": "failure", "error": {"message": "a"}, "log": "b"}),
        ("/events", "events", {"event": "success", "machine": disks}),
        ("/events", "events", {"stage": "failed", "unmet": ["a"], "steps": {"a": {"state": "b"}}}),
    ]:
        bearer = {"Authorization": f"Bearer {machine.parameters[f'slipway.{kind}-token']}"}
        for odd in with_odd_values(document):
            assert client.post(path, content=json.dumps(odd), headers=bearer).status_code < 500, odd
            if document.get("event") == "success":
                form = {"token": token, "machine": f"1 {shown(client)['state']}"}
                assert client.post("/machines/retry", data=form).status_code < 500, odd
        assert client.get("/").status_code == client.get("/machines/1").status_code == 200


@pytest.mark.parametrize("digits", [30, 5000])
def test_a_huge_number_is_not_found(client: TestClient, token: str, digits: int) -> None:
    assert client.get(f"/logs/{'9' * digits}").status_code == 404
    assert client.post(f"/machines/{'9' * digits}/hold", data={"token": token}).status_code == 404


def test_a_waiting_machine_asks_again_with_its_odd_serial_number(client: TestClient) -> None:
    script = client.get(f"/boot/ipxe?mac={mac_of(1)}&serial=(a*'$|%20b)").text
    assert f"/boot/ipxe?mac={mac_of(1)}&serial=%28a%2A%27%24%7C%20b%29 " in script


def test_an_internal_error_closes_its_connection(client: TestClient, monkeypatch) -> None:
    monkeypatch.setattr(machines, "find_or_add", None)
    response = client.get(SimulatedMachine(1, HTTP).boot_url())
    assert (response.status_code, response.headers["connection"]) == (500, "close")
