"""What happens to a cluster over the years: one ordinary command, or an accident, each."""

from __future__ import annotations

from agent.backup import executor as backup
from agent.backup.model import Retention
from agent.core.command_plan import run_plan
from agent.core.errors import SlipwayError
from agent.guest_model.disk_locations import list_vm_disks
from agent.ha import plan as ha
from agent.ha.model import HaPlacement, HaResource
from agent.ha.replication import plan
from agent.ownership.keys import parse_claims
from agent.ownership.replication_records import (
    REPLICATION_JOBS,
    parse_replica_nodes,
    parse_replication_jobs,
)
from tests.unit.agent.guests.cluster_histories import KEEP, MACHINE, Years, disk
from tests.unit.agent.guests.volumes import Volume
from tests.unit.agent.ownership.world import digest

DAY = 86400.0


def virsh_define(world: Years, name: str, _: str) -> None:
    """A new guest, whose disk says something."""
    number = next(world.numbers)
    guest = f"vm-g{number}"
    if len(world.wanted) < 3:
        world.nodes[name].pool[disk(guest)] = Volume(number)
        world.nodes[name].definitions[guest] = digest(str(number))
        world.wanted[guest] = {number}


def virsh_edit(world: Years, name: str, guest: str) -> None:
    if guest in world.nodes[name].definitions:
        world.nodes[name].definitions[guest] = digest(str(next(world.numbers)))


def virsh_undefine(world: Years, name: str, guest: str) -> None:
    """With --remove-all-storage: its user gives it up."""
    node = world.nodes[name]
    if guest in node.definitions and len(world.wanted) > 1 and not world.runs(guest):
        del node.definitions[guest], node.pool[disk(guest)], world.wanted[guest]


def virsh_start(world: Years, name: str, guest: str) -> None:
    if guest in world.nodes[name].definitions:
        world.start(name, guest)


def virsh_shutdown(world: Years, name: str, guest: str) -> None:
    world.nodes[name].active.discard(guest)


def write(world: Years, name: str, guest: str) -> None:
    """The guest works."""
    if guest in world.nodes[name].active:
        volume = world.nodes[name].pool[disk(guest)]
        before, volume.text = volume.text, next(world.numbers)
        world.wanted[guest] = world.wanted[guest] - {before} | {volume.text}


def replicate_add(world: Years, name: str, guest: str) -> None:
    with world.on(name):
        claim = world.claim(guest)
        what = plan.classify_vm_disks(guest, claim, list_vm_disks(MACHINE.format(guest[3:]), {}))
        seen = plan.ReplicationClusterState(
            name, frozenset(world.nodes), parse_replication_jobs(world.cib.texts())
        )
        job = plan.plan_job(what, [*world.nodes], 900, seen)
        REPLICATION_JOBS[guest].write(world.cib, job)


def replicate_run(world: Years, name: str, guest: str) -> None:
    place = (
        HaPlacement(next(iter(world.runs(guest)), None), "started")
        if guest in world.managed
        else None
    )
    world.replicate(name, guest, place)


def ha_add(world: Years, name: str, guest: str) -> None:
    with world.on(name) as node:
        world.claim(guest)
        texts = world.cib.texts()
        known = parse_claims(texts)
        copied = parse_replica_nodes(texts)
        situation = ha.HaClusterState(
            own=name,
            members=frozenset(world.nodes),
            resources={
                each: HaResource(each, None, "started", False, True) for each in world.managed
            },
            disks={k: copied.get(k, frozenset()) | {c.node} for k, c in known.items()},
        )
        defined = guest in node.definitions
        candidate = ha.HaCandidate(guest, known.get(guest), ("vda",), ("vda",), (), defined)
        run_plan(ha.plan_ha_add(candidate, None, situation, failback=False))


def pcs_resource_delete(world: Years, _: str, guest: str) -> None:
    """Pacemaker stops the guest first."""
    if guest in world.managed:
        stop(world, guest)
        world.managed.discard(guest)


def pcs_resource_move(world: Years, name: str, guest: str) -> None:
    if guest in world.managed and world.quorate(name) and disk(guest) in world.nodes[name].pool:
        stop(world, guest)
        world.settle_definitions()
        world.start(name, guest)


def stop(world: Years, guest: str) -> None:
    """As usr/lib/slipway/guest-agent."""
    for name in world.runs(guest):
        world.nodes[name].active.discard(guest)
        try:
            world.replicate(name, guest)
        except SlipwayError:
            pass


def power_lost(world: Years, name: str, _: str) -> None:
    node = world.nodes[name]
    node.online = node.power = False
    node.active.clear()


def power_on(world: Years, name: str, _: str) -> None:
    world.nodes[name].online = world.nodes[name].power = True


def nmcli_connection_down(world: Years, name: str, guest: str) -> None:
    """Its guests go on, unless there is HA: then sbd takes its power."""
    if world.managed:
        power_lost(world, name, guest)
    world.nodes[name].online = False


def date_set(world: Years, name: str, _: str) -> None:
    world.nodes[name].ahead = world.chance.uniform(-30, 30) * DAY


def chronyc_makestep(world: Years, name: str, _: str) -> None:
    world.nodes[name].ahead = 0


def hostnamectl_hostname(world: Years, name: str, _: str) -> None:
    world.nodes[name].hostname = f"name{next(world.numbers)}"


def backup_run(world: Years, name: str, guest: str) -> None:
    if guest in {*world.nodes[name].definitions, *world.nodes[name].active}:
        with world.on(name) as node:
            lock = world.place / "lock"
            failed = backup.back_up_guests(
                [guest[3:]], world.place, Retention(job="", keep=KEEP), lock=lock
            )
        # Only a guest that belongs to another member may be refused.
        assert all(backup.UNKNOWN_GUEST in each for each in failed), failed
        if not failed:
            world.saved.setdefault(guest, []).append(node.pool[disk(guest)].text)


def cluster_remove(world: Years, name: str, _: str) -> None:
    """A person has seen that the member is off, for good."""
    if len(world.nodes) > 2 and not world.nodes[name].power:
        world.gone[name] = world.nodes.pop(name)


def virsh_define_copy(world: Years, name: str, guest: str) -> None:
    """A person wants the guest here, from its replica: where it was may be gone for good."""
    node = world.nodes[name]
    if guest not in world.managed and guest in node.copies and disk(guest) in node.pool:
        node.definitions.setdefault(guest, node.copies[guest])


# How often each happens beside the others.
EVENTS = {
    virsh_define: 3,
    virsh_edit: 2,
    virsh_undefine: 1,
    virsh_start: 6,
    virsh_shutdown: 2,
    write: 12,
    replicate_add: 4,
    replicate_run: 8,
    ha_add: 5,
    pcs_resource_delete: 1,
    pcs_resource_move: 3,
    power_lost: 3,
    power_on: 12,
    nmcli_connection_down: 1,
    date_set: 1,
    chronyc_makestep: 2,
    hostnamectl_hostname: 1,
    backup_run: 5,
    cluster_remove: 0.3,
    virsh_define_copy: 3,
}
