"""An unprepared ISO image only offers the answer file that DHCP or DNS names."""

from __future__ import annotations

import hashlib
import re
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path

import pytest

from installer import engine, start
from installer.answers.discovery import DiscoveredServer
from installer.answers.load import LoadedAnswer
from installer.answers.search import AnswerOffer, SearchEnvironment, find_answer
from installer.report.events import EventReporter
from installer.session.draft import draft_from_answer, validate_draft
from installer.session.protocol import (
    LoadOfferedAnswer,
    RebootOrPowerOff,
    ReturnToSettings,
    StartInstallation,
)
from installer.ui.page import Button
from installer.ui.pages.hardware import hardware_page
from installer.ui.view import PageContext
from tests.unit.installer.answers.accepted_tables import ACCEPTED
from tests.unit.installer.answers.files import MINIMAL_TOML, changed, load
from tests.unit.installer.answers.servers import QUICK, reply, serving
from tests.unit.installer.hall import Hall
from tests.unit.installer.play import LIMIT, Play, play

__all__ = ["play"]

ANSWER = f'wipe = "selected"\n{MINIMAL_TOML}'.encode()


def make_surroundings(folder: Path, url: str, parameters: str = "") -> SearchEnvironment:
    (folder / "cmdline").write_text(f"boot=live slipway.answer-insecure {parameters}\n")
    return SearchEnvironment(
        command_line=folder / "cmdline",
        preparation=folder / "source.toml",
        labels=folder,
        identity=dict,
        dhcp=lambda: DiscoveredServer(url),
        dns=lambda: None,
        patience=QUICK,
    )


@pytest.mark.parametrize("by_dns", [False, True])
def test_the_server_is_not_even_contacted(tmp_path: Path, by_dns: bool) -> None:
    with serving(reply(200, ANSWER)) as server:
        found = make_surroundings(tmp_path, f"http://127.0.0.1:{server.port}/")
        if by_dns:
            found = replace(found, dhcp=found.dns, dns=found.dhcp)
        offer = find_answer(print, found)
        assert isinstance(offer, AnswerOffer) and not server.asked
        assert offer.source == ("DNS TXT records" if by_dns else "DHCP option 250")
        assert offer.load().answer.wipe == "selected"


@pytest.mark.parametrize(
    ("parameters", "preparation"),
    [
        ("", 'label = "SLIPWAY"'),
        ("slipway.medium=http://192.0.2.1/netboot", ""),
        (f"slipway.answer-sha256={hashlib.sha256(ANSWER).hexdigest()}", ""),
    ],
)
def test_a_prepared_iso_netboot_and_a_digest_need_no_user(
    tmp_path: Path, parameters: str, preparation: str
) -> None:
    (tmp_path / "source.toml").write_text(preparation)
    with serving(reply(200, ANSWER)) as server:
        found = make_surroundings(tmp_path, f"http://127.0.0.1:{server.port}/", parameters)
        assert isinstance(find_answer(print, found), LoadedAnswer)


@pytest.mark.parametrize("url", ["https://me:hunter2@example.org/", "https://[\x1b[2J", "x" * 999])
def test_any_text_from_the_network_can_be_shown(tmp_path: Path, url: str) -> None:
    offer = find_answer(print, make_surroundings(tmp_path, url))
    assert isinstance(offer, AnswerOffer)
    assert re.fullmatch(r"[!-~]{1,200}", offer.url) and "hunter2" not in offer.url


@contextmanager
def booted(play: Play, found: SearchEnvironment, monkeypatch: pytest.MonkeyPatch) -> Iterator[None]:
    monkeypatch.setattr(start, "find_answer", partial(find_answer, surroundings=found))
    monkeypatch.setattr(engine, "wait_for_network", lambda *_: None)
    arguments = (EventReporter(), play.session, False)
    thread = threading.Thread(target=start._run, args=arguments, daemon=True)
    thread.start()
    play.wait_for("choosing")
    yield
    play.ask(RebootOrPowerOff(mode="power-off"))
    thread.join(LIMIT)


def test_a_user_loads_the_offer_and_confirms_its_plan(
    play: Play, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with serving(reply(200, ANSWER)) as server:
        url = f"http://127.0.0.1:{server.port}/"
        with booted(play, make_surroundings(tmp_path, url), monkeypatch):
            page = hardware_page(PageContext(state=play.session.state))
            assert url in page.lines[-1] and not server.asked
            (button,) = (field for field in page.fields if isinstance(field, Button))
            play.ask(button.press[0])
            digest = play.wait_for_plan()
            assert play.session.state.draft["global"]["fqdn"] == "node1.example.com"
            assert "correct horse" not in play.session.state.model_dump_json()
            assert play.did == []
            play.ask(StartInstallation(confirmation="erase", digest=digest))
            play.wait_for("installed")
    assert "wipe-disk" in play.did


def test_a_refused_offer_keeps_the_settings(
    play: Play, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    with serving(reply(403, b"")) as server:
        found = make_surroundings(tmp_path, f"http://127.0.0.1:{server.port}/")
        with booted(play, found, monkeypatch):
            before = play.session.draft
            play.ask(LoadOfferedAnswer())
            play.wait_for("failed")
            assert play.session.state.failure and "403" in play.session.state.failure.message
            play.ask(ReturnToSettings())
            assert play.session.draft == before and play.did == []


def test_nothing_can_be_loaded_without_an_offer() -> None:
    hall = Hall()
    hall.begin()
    assert "no answer file is offered" in hall.ask(LoadOfferedAnswer()).error


def test_a_draft_keeps_all_settings_of_an_answer_file() -> None:
    for path, value in ACCEPTED:
        answer = load(changed(path, value)).answer
        assert validate_draft(draft_from_answer(answer)) == (answer, ()), path
