"""The state machine of a netboot client, as one table.

The normal path is seen → approved → installing → installed → ready; failed and held branch off it.
A machine's reports are never refused, even if they change nothing. An administrator's command is
refused if the table has no transition for it.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import Literal, get_args

from agent.core.errors import SlipwayError

State = Literal["seen", "approved", "installing", "installed", "ready", "failed", "held"]
Boot = Literal["install", "disk", "hold"]
Command = Literal["approve", "retry", "hold"]
Report = Literal["answered", "restarted", "found", "installed", "failed", "agent-failed", "ready"]
Input = Command | Report

STATES: tuple[State, ...] = get_args(State)
COMMANDS: tuple[Command, ...] = get_args(Command)


class TransitionRefusedError(SlipwayError):
    """The command is not allowed for a machine in this state."""


@dataclass(frozen=True)
class MachineStatus:
    """A machine's state, and its boot target."""

    state: State
    boot: Boot


NEW = MachineStatus("seen", "hold")
APPROVED = MachineStatus("approved", "install")
HELD = MachineStatus("held", "hold")
# After the answer is served, the disks may have changed, so only Retry starts another attempt.
INSTALLING = MachineStatus("installing", "disk")
INSTALLED = MachineStatus("installed", "disk")
READY = MachineStatus("ready", "disk")
INSTALL_FAILED = MachineStatus("failed", "hold")
NODE_FAILED = MachineStatus("failed", "disk")

TRANSITIONS: dict[tuple[State, Input], MachineStatus] = {
    ("seen", "approve"): APPROVED,
    ("seen", "hold"): HELD,
    # A node is on its disks, and nobody has sent the machine to install over it.
    ("seen", "found"): INSTALLED,
    ("approved", "hold"): HELD,
    ("approved", "found"): INSTALLED,
    ("approved", "answered"): INSTALLING,
    ("approved", "failed"): INSTALL_FAILED,
    ("held", "approve"): APPROVED,
    ("held", "retry"): APPROVED,
    ("installing", "installed"): INSTALLED,
    ("installing", "failed"): INSTALL_FAILED,
    # It rebooted without reporting a result. The report may be lost, so it boots from disk.
    ("installing", "restarted"): NODE_FAILED,
    ("installing", "agent-failed"): NODE_FAILED,
    ("installing", "ready"): READY,
    ("installing", "retry"): APPROVED,
    ("installed", "agent-failed"): NODE_FAILED,
    ("installed", "ready"): READY,
    ("installed", "retry"): APPROVED,
    ("ready", "retry"): APPROVED,
    ("failed", "installed"): INSTALLED,
    ("failed", "failed"): INSTALL_FAILED,
    ("failed", "ready"): READY,
    ("failed", "retry"): APPROVED,
    ("failed", "hold"): HELD,
}


def next_status(standing: MachineStatus, what: Input) -> MachineStatus:
    """Return the state after this input. Raises Refused if a command is not allowed."""
    new = TRANSITIONS.get((standing.state, what))
    if new is None and what in COMMANDS:
        raise TransitionRefusedError(
            f"a machine that is {standing.state} cannot be given the command {what}",
            hint=f"Possible: {', '.join(list_allowed_commands(standing.state)) or 'none'}.",
        )
    return new or standing


def list_allowed_commands(state: State) -> tuple[Command, ...]:
    """Return the commands that are allowed in this state."""
    return tuple(command for command in COMMANDS if (state, command) in TRANSITIONS)
