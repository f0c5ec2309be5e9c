"""A guest is moved: looks at both nodes, plans, and runs the plan."""

from __future__ import annotations

import sys
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path

from agent.cluster.network import libvirt
from agent.cluster.pacemaker.cib import Cib
from agent.core.command import Argument, Result, run
from agent.core.commands import explain, perform
from agent.core.errors import Retry, SlipwayError
from agent.guests.definitions import look as definitions
from agent.guests.definitions.model import guest
from agent.guests.definitions.needs import check_unneeded, path_of
from agent.guests.definitions.replicas import jobs
from agent.guests.ha import look as ha
from agent.guests.ha.model import groups, resources, shown
from agent.guests.migration.plan import MigrationMembers, Move, Moving, Target, check, plan
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.storages.disks import Disk, disks_of


def cluster(own: str) -> MigrationMembers:
    """The cluster as this node sees it. Raises SlipwayError without quorum."""
    state, view = ha.quorate(own)
    members = frozenset(member.name for member in state.members)
    return MigrationMembers(own, members, {node.name: node for node in view.nodes})


def moving(name: str) -> Moving:
    """The guest. Raises SlipwayError when the cluster knows none of this name."""
    key, claim = ha.known(name)
    whole, job = ha.cib(), jobs(Cib().texts()).get(key)
    resource = resources(whole).get(key)
    keeps = frozenset(job.nodes) if job else frozenset()
    if resource is not None:
        (seen,) = shown({key: resource}, ha.monitor())
        group = groups(whole).get(resource.group or "")
        # Pacemaker knows first that it has moved.
        claim = replace(claim, node=seen.node or claim.node)
        return Moving(key, claim, resource=resource, group=group, state=seen.state, keeps=keeps)
    text = definitions.definitions().get(key)
    if guest(key)[0] == "container" or text is None:
        return Moving(key, claim)
    disks = disks_of(text, ha.storages())
    return Moving(
        key=key,
        claim=claim,
        runs=guest(key)[1] in hypervisor.active(),
        autostart=key in definitions.starting_with_the_node(),
        disks=tuple(disk for disk in disks if disk.disk),
        volumes={d.target: v for d in disks if not d.shared and (v := hypervisor.volume(_path(d)))},
        ties=(*ha.media(disks), *hypervisor.ties(guest(key)[1])),
        keeps=keeps,
    )


def migrate(name: str, node: str, own: str, *, show: bool) -> None:
    """Move a guest. Raises SlipwayError."""
    with lock_guest(name, "migration", skip=show):
        _migrate(name, node, own, show=show)


def _migrate(name: str, node: str, own: str, *, show: bool) -> None:
    here, what = cluster(own), moving(name)
    check(what, node, here)
    # Pacemaker would start a machine anew where libvirt does not answer yet.
    target = look_at(node) if guest(what.key)[0] == "vm" else Target()
    move = plan(what, node, here, target)
    if show:
        print(explain((*move.begin, *move.finish, *move.forget)))
        return
    _check_disks(what)
    _begin(move, guest(what.key)[1], node)
    perform(move.finish, _tell, undo=False)
    _check_disks(what)
    perform(move.forget, _tell, undo=False)


def _check_disks(what: Moving) -> None:
    """Raises SlipwayError when another guest needs a disk that would not be here any more."""
    for disk in what.disks:
        if not disk.shared:
            check_unneeded(path_of(disk.place), but=what.key)


def look_at(node: str) -> Target:
    """What another member has. Raises SlipwayError when its libvirt cannot be reached."""
    there = libvirt.uri(node)
    try:
        active = [pool for pool, runs in hypervisor.pools(there).items() if runs]
        return Target(
            pools=frozenset(active),
            volumes=frozenset(hypervisor.volumes(there)),
            guests=frozenset(one.name for one in hypervisor.guests(there)),
        )
    except Retry as error:
        raise SlipwayError(
            f"libvirt of {node} does not answer: {error.message}",
            hint=f"on {node}: systemctl status libvirtd libvirtd-tls.socket",
        ) from error


def _begin(move: Move, name: str, node: str) -> None:
    def has_not_arrived() -> bool:
        try:
            return name not in hypervisor.active(libvirt.uri(node))
        except Retry:
            # Whoever asks a node that is gone cannot know it.
            return False

    perform(move.begin, _tell, undo=has_not_arrived)


def _tell(argv: Sequence[Argument], **options: object) -> Result:
    """Say what is run, before it is: copying disks takes its time."""
    print(" ".join(map(str, argv)), file=sys.stderr, flush=True)
    return run(argv, **options)  # type: ignore[arg-type]


def _path(disk: Disk) -> Path | tuple[str, str]:
    if disk.place.startswith("/"):
        return Path(disk.place)
    pool, _, volume = disk.place.partition("/")
    return pool, volume
