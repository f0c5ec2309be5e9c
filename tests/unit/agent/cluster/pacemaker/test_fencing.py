"""The watchdog of a node, and how long fencing takes."""

from __future__ import annotations

from pathlib import Path

import pytest

from agent.cluster.pacemaker import fencing
from agent.cluster.pacemaker.fencing import (
    FencingTimeouts,
    Watchdog,
    choose_timeouts,
    choose_watchdog,
    find_watchdog,
    format_watchdog_warning,
)
from agent.core.errors import OperatorRequiredError
from agent.core.process import ProcessResult

HARDWARE, SOFT = "i6300ESB timer", "Software Watchdog"


@pytest.mark.parametrize(("nodes", "wanted"), [(1, 10), (3, 10), (8, 10), (9, 15), (32, 15)])
def test_the_others_wait_longer_than_the_watchdog(nodes: int, wanted: int) -> None:
    assert choose_timeouts(nodes) == FencingTimeouts(wanted, wanted * 3)
    assert choose_timeouts(nodes).fencing >= 2 * choose_timeouts(nodes).watchdog


def test_the_first_watchdog_counts(tmp_path: Path) -> None:
    for number, identity in {10: SOFT, 2: HARDWARE}.items():
        device = tmp_path / f"watchdog{number}"
        device.mkdir()
        (device / "identity").write_text(identity + "\n")
    assert find_watchdog(tmp_path) == Watchdog(HARDWARE, hardware=True)
    assert choose_watchdog([SOFT, HARDWARE]) == Watchdog(SOFT, hardware=False)
    assert find_watchdog(tmp_path / "nothing") is None


def test_softdog_is_loaded_where_there_is_no_other(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    commands = []

    def modprobe(argv: list[str]) -> ProcessResult:
        commands.append(argv)
        monkeypatch.setattr(fencing, "find_watchdog", lambda: Watchdog(SOFT, hardware=False))
        return ProcessResult(tuple(argv), 0, "", "")

    monkeypatch.setattr(fencing, "run", modprobe)
    monkeypatch.setattr(fencing, "find_watchdog", lambda: None)
    modules = tmp_path / "watchdog.conf"
    assert "softdog" in format_watchdog_warning(fencing.ensure_watchdog(modules))
    assert commands == [["modprobe", "softdog"]]
    assert "softdog" in modules.read_text().splitlines()


def test_a_hardware_watchdog_is_enough(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fencing, "find_watchdog", lambda: Watchdog(HARDWARE, hardware=True))
    modules = tmp_path / "watchdog.conf"
    assert format_watchdog_warning(fencing.ensure_watchdog(modules)) == ""
    assert not modules.exists()


def test_no_watchdog_at_all(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(fencing, "run", lambda argv: ProcessResult(tuple(argv), 0, "", ""))
    monkeypatch.setattr(fencing, "find_watchdog", lambda: None)
    with pytest.raises(OperatorRequiredError, match="no watchdog"):
        fencing.ensure_watchdog(tmp_path / "watchdog.conf")
    assert "cannot be fenced" in format_watchdog_warning(None)


def test_with_a_quorum_device_the_watchdog_waits_for_its_vote() -> None:
    found = choose_timeouts(2, device=True)
    assert found.watchdog > 30 and found.fencing == 2 * found.watchdog


def test_a_watchdog_that_tells_no_name(tmp_path: Path) -> None:
    (tmp_path / "watchdog0").mkdir()
    assert str(find_watchdog(tmp_path)) == "/dev/watchdog (unknown, hardware)"
    assert str(choose_watchdog([SOFT])) == "/dev/watchdog (Software Watchdog, software)"
    assert find_watchdog() == find_watchdog(Path("/sys/class/watchdog"))
