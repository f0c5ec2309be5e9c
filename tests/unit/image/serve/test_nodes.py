"""What is on a machine's disks counts, whatever the server has forgotten."""

from __future__ import annotations

import sqlite3
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any

import pytest

from image.serve.answer_access import ApprovalPendingError
from image.serve.page import buttons, overview
from tests.serve.process import ANSWER
from tests.serve.simulated import event, identity
from tests.unit.image.serve.server import Make, Server


@pytest.fixture
def restore(tmp_path: Path) -> Iterator[Callable[[Server], Server]]:
    """A server with the state that another one has now."""
    restored: list[Server] = []

    def made(server: Server) -> Server:
        folder = tmp_path / f"restored{len(restored)}"
        folder.mkdir()
        with sqlite3.connect(folder / "state.sqlite") as copy:
            server.store.reader.backup(copy)
        copy.close()
        restored.append(Server(server.loaded, folder))
        return restored[-1]

    yield made
    for server in restored:
        server.store.close()


def installed(server: Server, answer: Any, *nodes: str) -> None:
    """Its installer has ended, and tells what is on the disks now."""
    server.report(answer, {"event": "success", "machine": identity(1, *nodes)})


def starts_its_node(server: Server, *nodes: str) -> bool:
    """Whether machine 1 is told to leave its disks alone, now and at its next start."""
    if server.install(1, *nodes):
        return False
    decision = server.boot(1)
    return (decision.machine.state, decision.boot) == ("installed", "disk")


@pytest.mark.parametrize("nodes", [("a",), ("", "a"), ("a", "b")])
def test_a_node_that_the_server_does_not_know_starts(make: Make, nodes: tuple[str, ...]) -> None:
    """Its state was lost, or the node is one of another site. The answer would erase the disks."""
    server = make()
    assert starts_its_node(server, *nodes)
    machine = server.machine(1)
    assert ("sda" in machine.reason, "sdb" in machine.reason) == (bool(nodes[0]), len(nodes) == 2)
    # No name was given to it.
    assert server.install(2)["global"]["fqdn"] == "node1.example.org"
    (asked,) = server.do(lambda db: buttons.list_required_confirmations(db, "retry", [machine]))
    assert asked.erases and "erased" in asked.text
    assert any("node" in disk for disk in asked.disks)
    server.press(machine, "retry")
    assert server.install(1, *nodes)["wipe"] == "selected"


def test_who_approves_a_machine_does_not_know_of_its_node(make: Make) -> None:
    server = make(approve="by-hand")
    server.press(server.boot(1).machine, "approve")
    assert starts_its_node(server, "a")


def test_a_machine_that_may_not_install_starts_its_node(make: Make) -> None:
    """GRUB tells no serial number, so that the installer has to ask."""
    table = '[[machines]]\nname = "db"\nmatch.serial = "SIM00009"\n'
    server = make(table, approve="listed")
    with pytest.raises(ApprovalPendingError):
        server.answer(1, server.boot(1, serial=""))
    assert server.answer(1, server.boot(1, serial=""), "a") is None
    assert server.boot(1).boot == "disk"


def test_an_answer_that_was_lost_on_its_way_is_given_again(make: Make) -> None:
    server = make()
    decision = server.boot(1)
    assert [server.answer(1, decision, "a") for _ in range(2)] == [None, None]
    server.press(server.machine(1), "retry")
    assert server.answer(1, decision, "a")["wipe"] == "selected"


def test_a_node_that_needs_no_look(make: Make) -> None:
    """It is not under way, though nothing is heard of it."""
    server = make()
    server.install(1, "a")
    server.do(lambda db: db.execute("UPDATE machines SET changed_at = 1"))
    (row,) = overview.read_machine_rows(server.store.reader)
    assert (row.shown, row.silent, row.machine.percent) == ("installed", False, 70)


def test_a_state_of_the_day_before_it_was_installed(
    make: Make, restore: Callable[[Server], Server]
) -> None:
    server = make()
    server.boot(1)
    yesterday = restore(server)
    installed(server, server.install(1, ""), "a")
    assert starts_its_node(yesterday, "a")


def test_a_state_of_the_day_before_it_was_tried_again(
    make: Make, restore: Callable[[Server], Server]
) -> None:
    """Retry gives up nothing."""
    server = make()
    server.report(server.install(1, ""), event("failure", text="the disk is broken"))
    server.press(server.machine(1), "retry")
    yesterday = restore(server)
    installed(server, server.install(1, ""), "a")
    assert starts_its_node(yesterday, "a")


def test_a_state_of_the_day_before_it_was_installed_again(
    make: Make, restore: Callable[[Server], Server]
) -> None:
    """The node that was given up is gone; the one that took its place was not."""
    server = make()
    installed(server, server.install(1, ""), "a")
    server.press(server.machine(1), "retry")
    yesterday = restore(server)
    installed(server, server.install(1, "a"), "b")
    assert starts_its_node(yesterday, "b")


def test_a_state_from_the_middle_of_its_installation(
    make: Make, restore: Callable[[Server], Server]
) -> None:
    """What is finished is not erased: the installer refuses it."""
    server = make()
    answer = server.install(1, "")
    yesterday = restore(server)
    installed(server, answer, "a")
    again = yesterday.install(1, "a")
    assert (again["wipe"], again["global"]["reboot-on-error"]) == ("unfinished", True)
    # That was no consent either.
    yesterday.press(yesterday.machine(1), "retry")
    assert starts_its_node(yesterday, "a")


@pytest.mark.parametrize("told", [("a",), ()])
@pytest.mark.parametrize("by", ["a person", "a program"])
def test_what_was_asked_for_is_done(make: Make, told: tuple[str, ...], by: str) -> None:
    """Also where the server was not told which node there is, as by an older installer."""
    server = make()
    installed(server, server.install(1), *told)
    for tried in range(2):
        if by == "a person" or tried:
            server.press(server.machine(1), "retry")
        else:
            server.do(
                lambda db: buttons.apply_button(db, "retry", server.machine(1), "", erase=True)
            )
        answer = server.install(1, "a")
        assert answer["wipe"] == "selected"
        # It ended before it had changed anything.
        server.report(answer, event("failure", text="no network"))


def test_a_result_that_was_lost_is_no_node_of_others(make: Make) -> None:
    server = make(answer=ANSWER.replace('wipe = "selected"', 'wipe = "none"'))
    server.install(1, "")
    server.report(server.install(1, "a"), event("failure", text="the chosen disks carry data"))
    assert server.boot(1).boot == "disk"
    server.press(server.machine(1), "retry")
    assert server.install(1, "a")["wipe"] == "selected"


def test_a_disk_that_was_put_in_since_is_not_given_up(make: Make) -> None:
    server = make()
    installed(server, server.install(1, ""), "a")
    server.press(server.machine(1), "retry")
    assert starts_its_node(server, "a", "b")


def test_an_installation_that_did_not_end_is_no_node(make: Make) -> None:
    server = make()
    said = identity(1, "a")
    said["disks"][0]["unfinished"] = True
    assert server.answer(1, server.boot(1), said=said)["wipe"] == "selected"


def test_a_finished_node_that_seems_unfinished_is_known(make: Make) -> None:
    """The live system may not have noticed yet that the installation has ended."""
    server = make()
    installed(server, server.install(1, ""), "a")
    for _ in range(2):
        server.press(server.machine(1), "retry")
        said = identity(1, "b")
        said["disks"][0]["unfinished"] = True
        server.report(server.install(1, "a"), {"event": "success", "machine": said})
        server.press(server.machine(1), "retry")
        installed(server, server.install(1, "b"), "a")


def test_an_installer_that_does_not_tell_goes_on(make: Make) -> None:
    assert make().install(1)["wipe"] == "selected"
