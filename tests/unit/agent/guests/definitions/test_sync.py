"""The executor's actions on files and on the CIB; csync2 and libvirt are in the laboratory."""

from __future__ import annotations

import os
import time
from pathlib import Path

import pytest

from agent.core.errors import Retry
from agent.core.files import write_atomically
from agent.core.template import TEMPLATES
from agent.guests.definitions import history, look, sync
from agent.guests.definitions.model import Claim, claims, digest
from agent.guests.definitions.plan import Copy, DefinitionsState, Forget, Say, Want, Withdraw
from agent.guests.definitions.sync import Executor
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.guests.definitions.world import WEB

TEXT = "<domain/>"


@pytest.fixture
def executor(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Executor:
    monkeypatch.setattr(look, "definitions", lambda: {WEB: TEXT})
    folders = [tmp_path / name for name in ("guests", "refused", "noted", "earlier")]
    return Executor("node1", Memory(), *folders)


def test_a_copy_is_for_root_alone_and_goes(executor: Executor) -> None:
    executor.do(Copy(WEB, digest(TEXT)))
    path = executor.folder / "vm-web.xml"
    assert path.read_text() == TEXT and path.stat().st_mode & 0o777 == 0o600
    path.write_text("an earlier text")
    executor.do(Copy(WEB, digest(TEXT)))
    executor.do(Forget(WEB))
    assert not path.exists()
    # Nobody can know that nobody wants it any more.
    earlier = sorted(executor.earlier.glob("vm-web.*.xml"))
    assert {each.read_text() for each in earlier} == {TEXT, "an earlier text"}
    assert all(each.stat().st_mode & 0o777 == 0o600 for each in earlier)


@pytest.mark.parametrize(
    ("days", "right", "stays"), [(40, True, False), (40, False, True), (20, True, True)]
)
def test_earlier_definitions_go_by_a_clock_that_is_right(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, days: int, right: bool, stays: bool
) -> None:
    monkeypatch.setattr(history, "trusted", lambda: right)
    old = tmp_path / "vm-web.20260101T000000Z.xml"
    old.write_text(TEXT)
    before = time.time() - days * 86400
    os.utime(old, (before, before))
    history.forget_old(tmp_path)
    assert old.exists() is stays


def test_what_changed_since_it_was_announced_is_not_copied(executor: Executor) -> None:
    with pytest.raises(Retry, match="vm web has changed"):
        executor.do(Copy(WEB, digest("another")))
    assert not executor.folder.exists()


def test_a_claim_replaces_the_one_before_and_is_withdrawn(executor: Executor) -> None:
    for generation in (1, 2):
        executor.do(Say(WEB, Claim("node1", (digest(TEXT),), generation)))
    assert claims(executor.shared.texts())[WEB].generation == 2
    assert set(executor.shared.texts()) == {"guest-vm-web__2"}
    executor.do(Withdraw(WEB))
    assert executor.shared.texts() == {}


def test_asking_for_copies(executor: Executor) -> None:
    executor.do(Want(True))
    assert executor.shared.texts() == {"copies-node1": "yes"}
    executor.do(Want(False))
    assert executor.shared.texts() == {}


def test_it_looks_again_until_nothing_is_left_to_do(
    executor: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A member asks for copies while this one is at work, and again."""
    everyone = frozenset({"node1", "node2"})
    asked = [frozenset({"node1"})] * 3 + [frozenset()]
    monkeypatch.setattr(
        look,
        "read_definitions",
        lambda _: DefinitionsState("node1", everyone, everyone, wanting=asked.pop(0)),
    )
    monkeypatch.setattr(sync, "Cib", lambda: executor.shared)
    sync.sync()
    assert asked == []


def test_it_looks_again_when_something_changed_during_a_look(
    executor: Executor, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Another member writes into the CIB after this one has read it."""
    cib, looks = tmp_path / "cib.xml", 0
    cib.write_text("1")

    def state(_: Path) -> DefinitionsState:
        nonlocal looks
        looks += 1
        if looks == 1:
            write_atomically(cib, "2")
        return DefinitionsState("node1", frozenset(), frozenset())

    monkeypatch.setattr(look, "read_definitions", state)
    monkeypatch.setattr(look, "WATCHED", (cib, tmp_path / "none"))
    monkeypatch.setattr(sync, "Cib", lambda: executor.shared)
    sync.sync()
    assert looks == 2


def test_what_is_compared_is_what_systemd_watches() -> None:
    unit = TEMPLATES / "package/usr/lib/systemd/system/slipway-guests.path"
    lines = unit.read_text().splitlines()
    watched = {line.partition("=")[2] for line in lines if line.startswith("PathChanged=")}
    records = "/run/slipway/records/guests"
    assert records in watched
    assert {str(look.CIB_FILE) if path == records else path for path in watched} == set(
        map(str, look.WATCHED)
    )


def test_it_ends_when_definitions_change_all_the_time(
    executor: Executor, monkeypatch: pytest.MonkeyPatch
) -> None:
    always = DefinitionsState("node1", frozenset(), frozenset(), wanting=frozenset({"node1"}))
    monkeypatch.setattr(look, "read_definitions", lambda _: always)
    monkeypatch.setattr(sync, "Cib", lambda: executor.shared)
    with pytest.raises(Retry, match="keep changing"):
        sync.sync()


def test_without_quorum_it_waits(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(look, "read_definitions", lambda _: None)
    with pytest.raises(Retry, match="no cluster with quorum"):
        sync.sync()
