"""The interface to a guest of either kind. A driver knows only its kind's own tools.

The guards and waits that both kinds share are in agent.guests.power and agent.guests.changes.
"""

from __future__ import annotations

import importlib
from abc import ABC, abstractmethod
from collections.abc import Callable, Iterator, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass
from typing import Protocol, TypeVar

from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command
from agent.core.errors import ErrorCode, SlipwayError
from agent.features import GUEST_DRIVERS
from agent.guests.model import GuestPowerState
from agent.node.guest_lock import lock_guest
from agent.ownership import owner
from agent.ownership.keys import GuestKind, make_guest_key
from agent.ownership.publishing import publish


@dataclass(frozen=True)
class Shutdown:
    """How to stop a guest.

    Attributes:
        force: Power it off at once.
        timeout: The seconds that it has to shut down; None leaves that to its driver or Pacemaker.
        kill: Power it off after the timeout.
        wait: End only when it has stopped.
    """

    force: bool = False
    timeout: int | None = None
    kill: bool = False
    wait: bool = True


class Driver(ABC):
    """Plans the changes of this node's guests of one kind. Methods raise SlipwayError."""

    # The kind in messages.
    noun: str
    # Pacemaker's timeouts for reaching each state, and the time to schedule that.
    ha_seconds: dict[str, int]

    @abstractmethod
    def read_state(self, name: str) -> GuestPowerState:
        """Return the guest's state, without reading its storage, which may be what has failed."""

    @abstractmethod
    def lock(
        self, name: str, verb: str, cluster: ClusterSnapshot, *, skip: bool
    ) -> AbstractContextManager[object]:
        """Lock a guest that this node may change, and refresh the snapshot."""

    def plan_repair(self, _name: str, _cluster: ClusterSnapshot) -> Sequence[Command]:
        """Plan to undo what an interrupted change has left, or refuse the guest's start."""
        return ()

    @abstractmethod
    def plan_start(self, name: str, cluster: ClusterSnapshot) -> Sequence[Command]:
        """Plan to start a stopped guest."""

    def check_ha_stop(self, _name: str) -> None:
        """Refuse a stop that would not end, because Pacemaker would then fence the node."""
        return

    @abstractmethod
    def plan_power_off(self, name: str) -> Command:
        """Plan to stop an active guest at once."""

    @abstractmethod
    def plan_shutdown(self, name: str, how: Shutdown, *, is_paused: bool) -> Sequence[Command]:
        """Plan to have an active guest shut down."""

    @abstractmethod
    def plan_suspension(self, name: str, cluster: ClusterSnapshot, *, suspended: bool) -> Command:
        """Plan to pause a guest, or to let it continue."""

    def is_renaming(self, _name: str, _new: str) -> bool:
        """Return whether an interrupted rename has taken the new name already."""
        return False

    @abstractmethod
    def plan_rename(
        self, name: str, new: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        """Plan to rename a stopped guest. The plan runs after the guest has left HA."""

    @abstractmethod
    def plan_deletion(
        self, name: str, cluster: ClusterSnapshot, *, dry_run: bool
    ) -> Sequence[Command]:
        """Plan to delete a stopped guest. The plan runs after the guest has left HA."""


def load_driver(kind: GuestKind) -> Driver:
    """Return the driver of a kind."""
    driver: Driver = importlib.import_module(GUEST_DRIVERS[kind]).DRIVER
    return driver


class _State(Protocol):
    @property
    def resource(self) -> str:
        """The guest's Pacemaker resource; empty unless it is HA-managed."""

    @property
    def is_run_by_ha(self) -> bool:
        """Whether Pacemaker runs the guest on this node."""


StateT = TypeVar("StateT", bound=_State)


@contextmanager
def lock_owned_guest(
    kind: GuestKind,
    name: str,
    operation: str,
    read: Callable[[str], StateT],
    cluster: ClusterSnapshot,
    *,
    skip: bool,
) -> Iterator[StateT]:
    """Lock a guest, refresh the snapshot, and read the guest.

    Raises SlipwayError unless this node owns it.
    """
    with lock_guest(name, operation, skip=skip):
        cluster.refresh()
        try:
            owner.check_owned_locally(kind, name, cluster)
        except SlipwayError:
            # The claim follows a guest that Pacemaker has moved only at the next synchronization.
            if not _read_unless_moved(kind, name, read, cluster).is_run_by_ha:
                raise
            if not skip:
                publish([make_guest_key(kind, name)], cluster)
                owner.check_owned_locally(kind, name, cluster)
        # Only the owner's copy is known to be the newest, so it is read after the check.
        guest = _read_unless_moved(kind, name, read, cluster)
        check_runs_nowhere_else(kind, name, guest, cluster)
        yield guest


def check_runs_nowhere_else(
    kind: GuestKind, name: str, guest: _State, cluster: ClusterSnapshot
) -> None:
    """Raise SlipwayError if a guest that looks stopped is run by Pacemaker on another node."""
    if guest.resource and not guest.is_run_by_ha:
        key = make_guest_key(kind, name)
        _check_not_elsewhere(name, owner.read_active_nodes([key], cluster).get(key, ""))


def _read_unless_moved(
    kind: GuestKind, name: str, read: Callable[[str], StateT], cluster: ClusterSnapshot
) -> StateT:
    """The lock's previous holder may have been a migration."""
    try:
        return read(name)
    except SlipwayError as error:
        if error.code == ErrorCode.NOT_FOUND:
            _check_not_elsewhere(name, owner.locate_guest(name, kind, cluster))
        raise


def _check_not_elsewhere(name: str, node: str) -> None:
    if node and node != local_node_name():
        raise SlipwayError(
            f"{name} is now on {node}",
            hint="It may have migrated while this command was waiting. Repeat the command.",
            code=ErrorCode.CONFLICT,
        )
