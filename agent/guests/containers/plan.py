"""Plans the commands of container operations. Pure."""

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
    """The current state of a container on this node.

    Attributes:
        configuration: Its LXC configuration; empty if its creation was interrupted.
        state: Its LXC state, or `INCOMPLETE`.
        snapshots: Their names, oldest first.
        has_disk: Whether its disk exists.
        disk: The disk's unique id.
        aside: Whether an interrupted rollback has left a renamed disk.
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
    """Plan to create a container from a template. LXC lists it only when it is complete."""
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
    """Plan to clone a container. Only the name and network of `container` are used.

    Raises ContainerError if the storage or a part of the source does not allow it.
    """
    name, size = container.name, source.record.disk_bytes
    if not linked and source.state == RUNNING and not volumes.copies_live:
        raise ContainerError(
            f"{source.name} is running, and its storage cannot copy a disk that is in use",
            hint=f"run: slipway container stop {source.name}",
        )
    if refused := judge(ContainerConfig(source.configuration).parts, Operation.CLONE).refused:
        raise ContainerError(
            f"{source.name} cannot be cloned with these parts: {', '.join(map(str, refused))}",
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
    """Plan to start a container. The plan ends when its init is running."""
    return (*bring_back(seen, volumes), *lxc.start(seen.name))


def bring_back(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """Plan to restore the old disk if a rollback was interrupted before the new one existed."""
    return volumes.bring_back(seen.name) if seen.aside and not seen.has_disk else ()


def remove(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """Plan to delete a container and its disk. Raises ContainerError unless it is stopped."""
    _check_stopped(seen)
    stopped = _require_stopped(seen)
    same = _require_same_disk(seen, volumes)
    has_disk = seen.has_disk or seen.aside
    return (
        *_clean_up_rollback(seen, volumes),
        *(volumes.remove(seen.name, seen.snapshots, (*stopped, same)) if has_disk else ()),
        destroy(*remove_tree(folder_of(seen.name)), proofs=stopped),
    )


def snapshot(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Plan a snapshot. Raises ContainerError if the name is in use."""
    if label in seen.snapshots:
        raise ContainerError(f"{seen.name} already has a snapshot {label}")
    return (*bring_back(seen, volumes), *volumes.snapshot(seen.name, label))


def remove_snapshot(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Plan to delete a snapshot. Raises ContainerError if it does not exist."""
    _check_snapshot(seen, label)
    return volumes.remove_snapshot(seen.name, label)


def rollback(seen: Seen, label: str, volumes: Volumes) -> tuple[Command, ...]:
    """Plan a rollback to a snapshot. Raises ContainerError unless the container is stopped."""
    _check_snapshot(seen, label)
    _check_stopped(seen)
    newer = seen.snapshots[seen.snapshots.index(label) + 1 :]
    first, *others = (
        *_clean_up_rollback(seen, volumes),
        *volumes.rollback(seen.name, label, newer, seen.record.disk_bytes),
    )
    same = (_require_same_disk(seen, volumes),) if seen.has_disk else ()
    return (replace(first, proofs=(*_require_stopped(seen), *same, *first.proofs)), *others)


def _clean_up_rollback(seen: Seen, volumes: Volumes) -> tuple[Command, ...]:
    """Clean up an interrupted rollback: delete the old disk if the new one exists."""
    return (
        volumes.forget_aside(seen.name)
        if seen.aside and seen.has_disk
        else bring_back(seen, volumes)
    )


def begin(name: str, record: Record, volumes: Volumes) -> tuple[Command, ...]:
    """Plan to create the container's directory and metadata.

    Afterwards, `remove` treats a disk of this name as the container's. So none may exist yet.
    """
    folder = folder_of(name)
    free = absent(*volumes.question(name), otherwise=f"a disk for container {name} already exists")
    return (
        # A power cut may have left an empty directory.
        Command(("rmdir", str(folder)), may_fail=True, proofs=(free,)),
        make_folder(folder, "0711"),
        write_file(folder / RECORD, record.model_dump_json(indent=2) + "\n"),
    )


def _configure(name: str, text: str) -> tuple[Command, ...]:
    """Write the configuration, and distribute it to the cluster's members.

    The service is started explicitly, because systemd notices new directories but not their files.
    """
    sync = Command(("systemctl", "--no-block", "start", "slipway-guests.service"), may_fail=True)
    return write_file(folder_of(name) / CONFIGURATION, text), sync


def _check_stopped(seen: Seen) -> None:
    if seen.state not in (STOPPED, INCOMPLETE):
        does = "is running" if seen.state == RUNNING else f"is not stopped but {seen.state}"
        raise ContainerError(
            f"the container {seen.name} {does}", hint=f"run: slipway container stop {seen.name}"
        )


def _require_stopped(seen: Seen) -> tuple[Proof, ...]:
    """Require that the container is still stopped. LXC does not know an incomplete one."""
    query = ("lxc-info", "--name", seen.name, "--state", "--no-humanize")
    stopped = proof(*query, says=STOPPED, otherwise=f"the container {seen.name} is in use")
    return () if seen.state == INCOMPLETE else (stopped,)


def _require_same_disk(seen: Seen, volumes: Volumes) -> Proof:
    """Require that the disk has not been replaced since the plan was made."""
    return proof(*volumes.question(seen.name), says=seen.disk, otherwise="the disk was replaced")


def _check_snapshot(seen: Seen, label: str) -> None:
    if label not in seen.snapshots:
        raise ContainerError(
            f"{seen.name} has no snapshot {label}",
            hint=f"available snapshots: {', '.join(seen.snapshots) or 'none'}",
        )
