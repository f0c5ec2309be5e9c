"""The state machine of a netboot client. It is pure.

The normal path is seen → approved → installing → installed → ready; failed and held branch off it.
Two facts stand beside the state, and no change of state overwrites them: whether the disks hold a
node, and whether its erasure is pending. A machine's reports are never refused, even if they
change nothing. An administrator's command is refused if it does not apply.
"""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Literal, get_args

from agent.core.errors import SlipwayError

State = Literal["seen", "approved", "installing", "installed", "ready", "failed", "held"]
Boot = Literal["install", "disk", "hold"]
Command = Literal["approve", "retry", "hold", "keep"]
Report = Literal[
    "answered",
    "planned",
    "erased",
    "restarted",
    "found",
    "installed",
    "failed",
    "agent-failed",
    "ready",
]
Input = Command | Report

STATES: tuple[State, ...] = get_args(State)
COMMANDS: tuple[Command, ...] = get_args(Command)
AGENT_REPORTS: tuple[Report, ...] = ("agent-failed", "ready")


class TransitionRefusedError(SlipwayError):
    """The command is not allowed for a machine in this state."""


@dataclass(frozen=True)
class MachineStatus:
    """What decides a machine's next network boot.

    Attributes:
        node: The last known state of the node on its disks; None if there is none.
        erase_pending: A user has confirmed that the next installation erases this node.
    """

    state: State
    node: State | None
    erase_pending: bool

    @property
    def has_node(self) -> bool:
        """Whether there is a node on its disks, or may be one."""
        return self.node is not None

    @property
    def keeps_node(self) -> bool:
        """Whether it has a node that must not be erased."""
        return self.has_node and not self.erase_pending

    @property
    def boot(self) -> Boot:
        """Its boot target. After the answer is served, only Retry starts another attempt."""
        if self.state == "approved":
            return "install"
        waits = self.state in ("seen", "held") or (self.state == "failed" and not self.has_node)
        return "hold" if waits else "disk"


NEW = MachineStatus("seen", None, False)

TRANSITIONS: dict[tuple[State, Input], State] = {
    ("seen", "approve"): "approved",
    ("seen", "hold"): "held",
    # A node is on its disks, and its erasure is not confirmed.
    ("seen", "found"): "installed",
    ("approved", "hold"): "held",
    ("approved", "found"): "installed",
    ("approved", "answered"): "installing",
    ("approved", "failed"): "failed",
    ("held", "approve"): "approved",
    ("held", "retry"): "approved",
    ("installing", "found"): "installed",
    ("installing", "installed"): "installed",
    ("installing", "failed"): "failed",
    # It rebooted without reporting a result. The report may be lost, so it boots from disk.
    ("installing", "restarted"): "failed",
    ("installing", "agent-failed"): "failed",
    ("installing", "ready"): "ready",
    ("installing", "retry"): "approved",
    ("installed", "agent-failed"): "failed",
    ("installed", "ready"): "ready",
    ("installed", "retry"): "approved",
    ("ready", "retry"): "approved",
    ("failed", "installed"): "installed",
    ("failed", "ready"): "ready",
    ("failed", "retry"): "approved",
    ("failed", "hold"): "held",
}
# The reports that prove a node, and the state that they give to a new one.
NODE_REPORTS: dict[Input, State] = {
    "found": "installed",
    "installed": "installed",
    "agent-failed": "failed",
    "ready": "ready",
}


def next_status(status: MachineStatus, what: Input, *, erase: bool = False) -> MachineStatus:
    """Return the status after this input. `erase` is a user's consent to erase the node.

    Raises:
        TransitionRefusedError: A command is not allowed, or needs that consent.
    """
    if what in COMMANDS and what not in (allowed := list_allowed_commands(status)):
        raise TransitionRefusedError(
            f"a machine that is {status.state} cannot be given the command {what}",
            hint=f"Possible: {', '.join(allowed) or 'none'}.",
        )
    if would_erase(status, what) and not erase:
        raise TransitionRefusedError(
            f"the command {what} would erase 1 node, with its guests and their data",
            hint="To erase it, press Install again in the web UI, or send the field erase=yes.",
        )
    state = TRANSITIONS.get((status.state, what), status.state)
    node = _next_node(status, what)
    # The consent is for one installation, and for the node that was known when it was given.
    ends = what in ("keep", "found") or state not in ("approved", "held", "installing") or not node
    new = MachineStatus(
        state, node, would_erase(status, what) or (status.erase_pending and not ends)
    )
    # Without that consent, a machine that may boot returns to its node.
    if node and (what == "keep" or (state == "approved" and new.keeps_node)):
        return replace(new, state=node)
    return new


def _next_node(status: MachineStatus, what: Input) -> State | None:
    node, is_installing = status.node, status.state == "installing"
    if what in NODE_REPORTS:
        is_new = is_installing or (what == "found" and status.erase_pending)
        return NODE_REPORTS[what] if is_new or not node else TRANSITIONS.get((node, what), node)
    if is_installing and what == "planned":
        # The installer may damage the node from now on.
        return node and "failed"
    if is_installing and what == "erased":
        return None
    if is_installing and what == "restarted":
        return node or "failed"
    return node


def would_erase(status: MachineStatus, what: Input) -> bool:
    """Return whether this input would let the installer erase a node."""
    return (what == "retry" and status.has_node) or (what == "approve" and status.erase_pending)


def list_allowed_commands(status: MachineStatus) -> tuple[Command, ...]:
    """Return the commands that a machine accepts.

    `keep` takes back an erasure until the answer is served, and dismisses one that failed before
    it began.
    """
    allowed = tuple(command for command in COMMANDS if (status.state, command) in TRANSITIONS)
    is_waiting = status.erase_pending and status.state != "installing"
    is_unharmed = status.state == "failed" and status.node in ("installed", "ready")
    return (*allowed, "keep") if is_waiting or is_unharmed else allowed
