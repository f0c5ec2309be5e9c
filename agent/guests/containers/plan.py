"""Plans for containers: pure, from what is wanted and what was seen to commands."""

from __future__ import annotations

from dataclasses import dataclass, replace
from pathlib import Path

from agent.core.commands import Command, destroy, make_folder, remove_tree, write_file
from agent.core.proofs import Proof, absent, proof
from agent.guest_model.container import ContainerConfig
from agent.guest_model.policy import Operation, judge
from agent.guests.containers import guest, lxc
from agent.guests.containers.model import (
    CONFIGURATION,
    Container,
    ContainerError,
    Record,
    folder_of,
)
from agent.guests.containers.volumes import Volumes

RECORD = "slipway.json"
RUNNING, STOPPED = "RUNNING", "STOPPED"
INCOMPLETE = "INCOMPLETE"


@dataclass(frozen=True)
class Seen:
    """A container of the node. state: LXC's word; configuration: its text, empty when its making
    was interrupted; snapshots: oldest first; has_disk: the making came that far; disk: the name
    that no other disk has; aside: an interrupted rollback has set a disk aside.
    """

    name: str
    record: Record
    configuration: str
    state: str
    snapshots: tuple[str, ...] = ()
    has_disk: bool = True
    disk: str = ""
    aside: bool = False


def create(
    container: Container, record: Record, volumes: Volumes, template: Path
) -> tuple[Command, ...]:
    """A new container from a template's archive. It is listed once it is complete."""
    root = volumes.path(container.name)
    return (
        *begin(container.name, record, volumes),
        *volumes.create(container.name, record.disk_bytes),
        *guest.unpack(template, root),
        guest.personalize(container, root),
        *volumes.limit(container.name, record.disk_bytes),
        *volumes.close(container.name),
        *_configure(container.name, lxc.configuration(container, volumes.rootfs(container.name))),
    )


def clone(
    source: Seen, container: Container, volumes: Volumes, *, linked: bool
) -> tuple[Command, ...]:
    """A new container from another one. Of `container` name and network count.

    Raises ContainerError where the storage cannot do it.
    """
    name, size = container.name, source.record.disk_bytes
    if not linked and source.state == RUNNING and not volumes.copies_live:
        raise ContainerError(
            f"{source.name} runs, and its storage cannot copy a disk that is in use",
            hint=f"run: slipway container stop {source.name}",
        )
    if refused := judge(ContainerConfig(source.configuration).parts, Operation.CLONE).refused:
        raise ContainerError(
            f"{source.name} cannot be cloned with these: {', '.join(map(str, refused))}",
            hint=f"remove them from {folder_of(source.name) / CONFIGURATION} first",
        )
    copy = volumes.linked_clone if linked else volumes.full_clone
    text = lxc.cloned(source.configuration, name, volumes.rootfs(name), container.network)
    return (
        *begin(name, source.record, volumes),
        *copy(source.name, name, size),
        *volumes.open(name),
        guest.personalize(container, volumes.path(name)),
        *volumes.close(name),
        *_configure(name, text),
    )


def start(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """Start a container and return when its init runs."""
    return (*bring_back(seen, volumes), *lxc.start(seen.name))


def bring_back(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """The disk as it was, where a rollback was interrupted before there was a new one."""
    return volumes.bring_back(seen.name) if seen.aside and not seen.has_disk else ()


def remove(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """Remove a container with its disk. Raises ContainerError unless it is stopped."""
    _check_stopped(seen)
    stopped = _proofs(seen)
    same = _is_its_disk(seen, volumes)
    has_disk = seen.has_disk or seen.aside
    return (
        *_mend(seen, volumes),
        *(volumes.remove(seen.name, seen.snapshots, (*stopped, same)) if has_disk else ()),
        destroy(*remove_tree(folder_of(seen.name)), proofs=stopped),
    )


def snapshot(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Keep the container's disk as it is now. Raises ContainerError."""
    if label in seen.snapshots:
        raise ContainerError(f"{seen.name} has a snapshot {label} already")
    return (*bring_back(seen, volumes), *volumes.snapshot(seen.name, label))


def remove_snapshot(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Give a snapshot up. Raises ContainerError when there is none."""
    _check_snapshot(seen, label)
    return volumes.remove_snapshot(seen.name, label)


def rollback(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Make the disk what it was. Raises ContainerError unless the container is stopped."""
    _check_snapshot(seen, label)
    _check_stopped(seen)
    newer = seen.snapshots[seen.snapshots.index(label) + 1 :]
    first, *others = (
        *_mend(seen, volumes),
        *volumes.rollback(seen.name, label, newer, seen.record.disk_bytes),
    )
    same = (_is_its_disk(seen, volumes),) if seen.has_disk else ()
    return (replace(first, proofs=(*_proofs(seen), *same, *first.proofs)), *others)


def _mend(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """End a rollback that was interrupted: the old disk goes where the new one is complete."""
    return (
        volumes.forget_aside(seen.name)
        if seen.aside and seen.has_disk
        else bring_back(seen, volumes)
    )


def begin(name: str, record: Record, volumes: Volumes) -> tuple[Command, ...]:
    """From here on `remove` knows what belongs to the container. So there must be no disk of this
    name: it would be another one's.
    """
    folder = folder_of(name)
    free = absent(*volumes.question(name), otherwise=f"there is a disk of a container {name}")
    return (
        # An empty one was made right before a power cut.
        Command(("rmdir", str(folder)), may_fail=True, proofs=(free,)),
        make_folder(folder, "0711"),
        write_file(folder / RECORD, record.model_dump_json(indent=2) + "\n"),
    )


def _configure(name: str, text: str) -> tuple[Command, ...]:
    """In a cluster every member gets the definition; systemd sees new folders, not what is written
    in them.
    """
    tell = Command(("systemctl", "--no-block", "start", "slipway-guests.service"), may_fail=True)
    return write_file(folder_of(name) / CONFIGURATION, text), tell


def _check_stopped(seen: Seen) -> None:
    if seen.state not in (STOPPED, INCOMPLETE):
        does = "runs" if seen.state == RUNNING else f"is not stopped but {seen.state}"
        raise ContainerError(
            f"the container {seen.name} {does}", hint=f"run: slipway container stop {seen.name}"
        )


def _proofs(seen: Seen) -> tuple[Proof, ...]:
    """It is stopped still; LXC does not know one whose making was interrupted."""
    asked = ("lxc-info", "--name", seen.name, "--state", "--no-humanize")
    stopped = proof(*asked, says=STOPPED, otherwise=f"the container {seen.name} is in use")
    return () if seen.state == INCOMPLETE else (stopped,)


def _is_its_disk(seen: Seen, volumes: Volumes) -> Proof:
    """No other disk has taken the place of the one that was planned with."""
    return proof(*volumes.question(seen.name), says=seen.disk, otherwise="this is another disk")


def _check_snapshot(seen: Seen, label: str) -> None:
    if label not in seen.snapshots:
        raise ContainerError(
            f"{seen.name} has no snapshot {label}",
            hint=f"there are: {', '.join(seen.snapshots) or 'none'}",
        )
