"""The separate power, name and life cycle functions of VMs and containers in 0.3.0."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import contextmanager
from datetime import datetime

from agent.access import plan as access
from agent.access.handlers import HANDLERS as ACCESS
from agent.access.model import AccessConfig, strip_identity
from agent.backup import failures
from agent.backup.job_model import BackupJob
from agent.backup.model import NamedBackup
from agent.backup.section import list_own_jobs
from agent.backup.status import BackupStatus, build_status_rows
from agent.cluster.pacemaker.guard import plan_target_role
from agent.configuration import read_section
from agent.core.command_plan import Command, command
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.definitions.identity import GuestId, identify
from agent.definitions.keys import GuestKind, JsonGuestKind, make_guest_key
from agent.definitions.lxc import config as lxc
from agent.definitions.names import check_name_free
from agent.guests import power
from agent.guests.container.definition import Container
from agent.guests.driver import Shutdown, load_driver
from agent.guests.registration import Registration, find_registration
from agent.guests.settings import events
from agent.guests.vm import removal, renaming
from agent.guests.vm.definition import VmState
from agent.guests.vm.model import STOP_SECONDS
from agent.network.firewall import plan as firewall
from agent.network.firewall.handlers import HANDLERS as FIREWALL
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.section import SECTION
from agent.node.hypervisor import make_vm_argv

Commands = tuple[Command, ...]


def prepare_power_plan(
    action: str, name: str, kind: GuestKind | None, *, force: bool = False
) -> Commands:
    """Find a local or HA-managed guest, and plan to start or stop it."""
    kind = kind or power.find_kind(name, action)
    if action == "start":
        return power.plan_start(kind, name, wait=False)
    return power.plan_stop(kind, name, Shutdown(force=force, kill=True, wait=False))


def plan_container_start(name: str) -> Commands:
    """Plan to start a container."""
    return tuple(load_driver("container").plan_start(name))


def plan_power_action(
    action: str,
    kind: JsonGuestKind,
    name: str,
    resource: str,
    here: Collection[str],
    *,
    force: bool = False,
) -> Commands:
    """Return the commands that start or stop a guest, given its resource and the local names."""
    if resource and not force:
        return (plan_target_role(resource, started=action == "start"),)
    if resource:
        message = f"the {kind} {name} is HA-managed, so Pacemaker would restart it"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)
    if name not in here:
        raise SlipwayError(f"there is no {kind} {name} on this node", code=ErrorCode.NOT_FOUND)
    if action == "start":
        return tuple(load_driver("vm" if kind == "machine" else kind).plan_start(name))
    if kind == "container":
        return (lxc.plan_lxc_stop(name, force=force),)
    return (command(*make_vm_argv("destroy" if force else "shutdown", name)),)


def plan_vm_start(name: str) -> Commands:
    """Plan to start a VM, unless it runs."""
    return power.plan_start("vm", name)


def plan_vm_stop(
    name: str,
    *,
    force: bool = False,
    timeout: int = STOP_SECONDS,
    force_after_timeout: bool = False,
) -> Commands:
    """Plan to stop a VM, unless it is stopped."""
    return power.plan_stop("vm", name, Shutdown(force, timeout, force_after_timeout))


def plan_container_boot(container: Container) -> list[Command]:
    """Plan to start a container, unless it runs."""
    return [*power.plan_start("container", container.name)]


def plan_container_stop(
    name: str, *, force: bool = False, timeout: int | None = None, kill: bool = True
) -> list[Command]:
    """Plan to stop a container, unless it is stopped."""
    return [*power.plan_stop("container", name, Shutdown(force, timeout, kill))]


def plan_container_ha_state(name: str, resource: str, state: str) -> tuple[Command, Command]:
    """Plan to have Pacemaker start or stop a container, and to wait for that."""
    return power.plan_ha_state("container", name, resource, state)


def check_vm_name(name: str) -> None:
    """Raise SlipwayError unless a new VM can have this name."""
    check_name_free("vm", name)


def check_container_name(name: str) -> None:
    """Raise SlipwayError unless a new container can have this name."""
    check_name_free("container", name)


def read_registration(vm: VmState) -> Registration:
    """Read a VM's HA resource and replication job."""
    return find_registration(vm.key)


def plan_vm_rename(vm: VmState, new: str) -> Commands:
    """Plan to rename a VM, and its HA resource and replication job."""
    commands, found = renaming.plan_local_rename(vm, new), find_registration(vm.key)
    check_name_free("vm", new)
    return *found.plan_removal(vm.name), *commands, *found.plan_restoration(new)


def plan_vm_deletion(vm: VmState, clean: removal.Cleaner) -> Commands:
    """Plan to delete a VM, and its HA resource and replication job."""
    commands = removal.plan_local_deletion(vm, clean)
    return *find_registration(vm.key).plan_removal(vm.name), *commands


def warn_of_backup_schedules(name: str) -> None:
    """Warn of the backup schedules that list a name."""
    for schedule, each in sorted(list_own_jobs().items()):
        if name in each.guests:
            warn(f"the backup schedule {schedule} lists {name}; see: slipway backup schedule")


@contextmanager
def joining_pool(
    kind: GuestKind, name: str, pool: str | None, *, dry_run: bool = False
) -> Iterator[None]:
    """Put the guest that the block creates into a pool, or into none."""
    with events.creating(kind, name, pool, dry_run=dry_run):
        yield


@contextmanager
def carrying_access(kind: GuestKind, old: str, new: str, *, skip: bool = False) -> Iterator[None]:
    """Let a guest keep its pool and grants when the block renames it."""
    before = identify(make_guest_key(kind, old))
    forget_deleted_guest(kind, new, skip=skip)
    yield
    if not skip and (value := ACCESS[0].read(before)):
        ACCESS[0].attach(GuestId(make_guest_key(kind, new), before.identity), value)
        ACCESS[0].detach(before)


def forget_deleted_guest(kind: GuestKind, name: str, *, skip: bool = False) -> None:
    """Remove a deleted guest from its pool, and remove its grants."""
    try:
        if not skip and ACCESS[0].read(guest := GuestId(make_guest_key(kind, name))):
            ACCESS[0].detach(guest)
    except SlipwayError as error:
        warn(f"the permissions still mention the deleted guest {name}: {error.message}")


@contextmanager
def carrying_rules(old: str, new: str, *, skip: bool = False) -> Iterator[None]:
    """Give both names the guest's firewall while the block renames it."""
    before, after = (GuestId(make_guest_key("vm", name)) for name in (old, new))
    value = None if skip else FIREWALL[0].read(before)
    if value is not None:
        copy_guest(read_section(SECTION), old, new)
        FIREWALL[0].attach(after, value)
    yield
    if value is not None:
        FIREWALL[0].detach(before)


def copy_guest(config: FirewallConfig, old: str, new: str) -> FirewallConfig:
    """Give `new` the firewall of `old`. Raises SlipwayError if it has a different one."""
    entry = config.guest.get(old)
    if entry and config.guest.get(new, entry) != entry:
        message = f"the firewall already has other settings for a guest named {new}"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)
    return firewall.update(config, "guest", new, dict(entry)) if entry else config


def without_guest(config: AccessConfig, guest: str) -> AccessConfig:
    """Remove the guest KIND/NAME from its pool, and remove its grants."""
    return access.without_references(config, lambda x: strip_identity(x) == guest)


def with_renamed_guest(config: AccessConfig, old: str, new: str) -> AccessConfig:
    """Give the guest `new` the pool and the grants of `old`. Both are KIND/NAME."""
    return access.replace_references(
        without_guest(config, new),
        lambda x: new + x.removeprefix(old) if strip_identity(x) == old else x,
    )


def build_backup_status(
    own: Mapping[str, GuestKind],
    known: Mapping[str, BackupJob],
    found: Mapping[str, Sequence[NamedBackup]],
    errors: Mapping[str, str],
    pauses: Mapping[str, float],
    now: datetime,
    failed: failures.BackupFailures,
) -> BackupStatus:
    """Build the status of guests whose identities are not known. Pure."""
    guests = [GuestId(make_guest_key(kind, name)) for name, kind in own.items()]
    return BackupStatus(guests=build_status_rows(guests, known, found, errors, pauses, now, failed))
