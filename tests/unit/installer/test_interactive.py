"""The engine's loop with people: start, failure, retry from the failed step, leave."""

from __future__ import annotations

import threading

from agent.core.errors import SlipwayError
from installer.interactive import run_interactive_session
from installer.session.protocol import (
    RebootOrPowerOff,
    RetryInstallation,
    ReturnToSettings,
    SetPassword,
    StartInstallation,
)
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC
from tests.unit.installer.play import LIMIT, Play, play
from tests.unit.installer.session.machines import PASSWORD, FakeMachine
from tests.unit.installer.session.machines import inventory as make_inventory

__all__ = ["play"]


def begin(play: Play, **arguments: object) -> threading.Thread:
    values = {"answer": None, "failure": None} | arguments
    thread = threading.Thread(
        target=lambda: run_interactive_session(play.session, play.engine, **values),
        daemon=True,
    )
    thread.start()
    return thread


def test_from_the_choices_to_the_restart(play: Play) -> None:
    thread = begin(play)
    play.wait_for("choosing")
    assert {"quiet", "ssh"} <= set(play.machine.done)
    assert play.session.state.access
    play.start()
    play.wait_for("installed")
    assert play.did[:2] == ["try-storage", "wipe-disk"]
    assert play.did[-2:] == ["unmount", "name-partition"]
    assert play.session.state.address == "https://198.51.100.1:9090/"
    play.ask(RebootOrPowerOff(mode="power-off"))
    thread.join(LIMIT)
    assert play.machine.done[-1] == "leave power-off"


def test_the_failed_step_is_tried_again(play: Play) -> None:
    begin(play)
    play.wait_for("choosing")
    play.fail_at = "unpack-image"
    play.start()
    play.wait_for("failed")
    failure = play.session.state.failure
    assert failure and failure.retry and failure.step.startswith("unpack ")
    assert (failure.message, failure.where) == ("Device or resource busy", "/dev/sda")
    before = list(play.did)
    play.fail_at = ""
    play.ask(RetryInstallation())
    play.wait_for("installed")
    assert play.did[: len(before)] == before and play.did[len(before)] == "unpack-image"
    assert play.did.count("wipe-disk") == 1


def test_starting_over_begins_with_the_disks(play: Play) -> None:
    begin(play)
    play.wait_for("choosing")
    play.fail_at = "unpack-image"
    play.start()
    play.wait_for("failed")
    play.fail_at = ""
    play.ask(RetryInstallation(begin="beginning"))
    play.wait_for("installed")
    assert play.did.count("wipe-disk") == 2


def test_another_machine_than_the_one_that_was_confirmed(play: Play) -> None:
    begin(play)
    play.wait_for("choosing")
    play.ask(SetPassword.model_validate({"password": PASSWORD}))
    digest = play.wait_for_plan()
    found = make_inventory()
    grown = found.disks[0].model_copy(update={"size_bytes": found.disks[0].size_bytes * 2})
    play.machine.found = found.model_copy(update={"disks": (grown, *found.disks[1:])})
    # As if the probe had not yet seen it.
    play.session.machine = FakeMachine(found)
    play.ask(StartInstallation(confirmation="erase", digest=digest))
    play.wait_for("failed")
    assert play.session.state.failure
    assert "has changed since the plan" in play.session.state.failure.message
    assert play.did == []


def test_after_a_failure_without_people_they_take_over(play: Play) -> None:
    answer = load(MINIMAL | {"network": STATIC}).answer
    begin(play, answer=answer, failure=SlipwayError("no disk matches", where="disk-setup"))
    play.wait_for("failed")
    failure = play.session.state.failure
    assert failure and failure.message == "no disk matches" and not failure.retry
    play.ask(ReturnToSettings())
    play.wait_for("choosing")
    assert play.session.draft["global"]["fqdn"] == "node1.example.com"
    assert play.session.draft["global"]["root-password"] == "correct horse"
    assert "correct horse" not in play.session.state.model_dump_json()


def test_what_cannot_be_prepared_is_left_out(play: Play) -> None:
    play.machine.broken = "ssh"
    begin(play)
    play.wait_for("choosing")
    assert play.session.state.access is None
