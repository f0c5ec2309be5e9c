"""Reads and changes a VM's definition, whether the VM is running, stopped or HA-managed.

libvirt stores the definition of an ordinary VM. That of an HA-managed VM is its owner's copy, and
libvirt knows the VM only while it runs. The copy always follows the disks of the running VM
(agent.ownership.running), so a running HA-managed VM's disks can only change live.

After `virsh define` or an interrupted `ha add`, libvirt stores an HA-managed VM too. The
synchronization then replaces the copy with that definition, so a change must reach both.
"""

from __future__ import annotations

import hashlib
import html
import zlib
from base64 import b64encode
from collections.abc import Callable, Collection, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, plan_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.core.progress import warn
from agent.guest_model.live import copy_disks_from_running_vm
from agent.guest_model.vm import Vm
from agent.guests.driver import check_runs_nowhere_else, lock_owned_guest
from agent.guests.location import is_plainly_local
from agent.guests.power import find_resource
from agent.node import hypervisor
from agent.node.hypervisor import VIRSH
from agent.node.vm_calls import call_libvirt, define_vm, undefine_vm
from agent.ownership import owner, running
from agent.ownership.archive import archive_definition
from agent.ownership.copies import write_copy
from agent.ownership.keys import GuestKind, definition_copy_path, make_guest_key
from agent.ownership.limits import MAX_DEFINITION_BYTES
from agent.ownership.publishing import publish, store_managed_definition
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR

Edit = Callable[[Vm], Vm]


@dataclass(frozen=True)
class VmState:
    """A VM of this node.

    Attributes:
        stored: The definition of its next start, with its secrets.
        running: Its current definition; None if it is stopped.
        resource: Its Pacemaker resource; empty unless it is HA-managed.
        cluster: The snapshot with which it was read, and with which its changes are published.
    """

    stored: Vm
    running: Vm | None = None
    resource: str = ""
    cluster: ClusterSnapshot = field(default_factory=ClusterSnapshot, compare=False, repr=False)

    @property
    def name(self) -> str:
        """The VM's name."""
        return self.stored.name

    @property
    def key(self) -> str:
        """The VM's key in the cluster."""
        return make_guest_key("vm", self.name)

    @property
    def is_run_by_ha(self) -> bool:
        """Whether Pacemaker runs the VM on this node."""
        return bool(self.resource and self.running)

    @property
    def revision(self) -> str:
        """A value that changes with the definition."""
        return hashlib.sha256(self.stored.xml.encode()).hexdigest()


def read_vm(name: str, cluster: ClusterSnapshot) -> VmState:
    """Read a VM of this node. Raises SlipwayError if there is none."""
    return _read_vm(name, find_resource("vm", name, cluster), cluster)


def inspect_vm(name: str, cluster: ClusterSnapshot) -> VmState:
    """Like `read_vm`, if its definition is not to change. An ordinary VM then needs no program."""
    return _read_vm(name, "", cluster) if is_plainly_local("vm", name) else read_vm(name, cluster)


def reread_vm(vm: VmState) -> VmState:
    """Read a locked VM again. It may have left HA, or Pacemaker may have started it."""
    if vm.resource:
        vm.cluster.refresh()
    return read_vm(vm.name, vm.cluster)


def _read_vm(name: str, resource: str, cluster: ClusterSnapshot) -> VmState:
    copy = definition_copy_path(make_guest_key("vm", name))
    active = hypervisor.read_definition(name) if hypervisor.is_active(name) else None
    has_copy, xml = bool(resource) and copy.exists(), None
    if not has_copy or hypervisor.is_persistent(name):
        xml = hypervisor.read_definition(name, stored=True)
    if xml is None and has_copy:
        xml = copy.read_text()
    if xml is None:
        raise SlipwayError(
            f"there is no VM {name}",
            hint="To list the guests of all nodes, run: slipway guest list --cluster",
            code=ErrorCode.NOT_FOUND,
        )
    stored, now = Vm(xml), Vm(active) if active else None
    if resource and now:
        stored = copy_disks_from_running_vm(stored, now)
    return VmState(stored, now, resource, cluster)


@contextmanager
def lock_vm(
    name: str, operation: str, cluster: ClusterSnapshot, *, skip: bool = False
) -> Iterator[VmState]:
    """Take the VM's lock, and read it. Raises SlipwayError unless this node may change it.

    skip: take no lock, for a dry run.
    """
    read = partial(_read_with_quorum, cluster=cluster)
    with lock_owned_guest("vm", name, operation, read, cluster, skip=skip) as vm:
        if not vm.resource and vm.running and not hypervisor.is_persistent(name):
            domain = hypervisor.choose_vm_identifier(name, vm.running.uuid)
            raise SlipwayError(
                f"the VM {name} is transient, so it has no definition to change",
                hint=f"To define it, run: virsh dumpxml {domain} | virsh define /dev/stdin",
                code=ErrorCode.CONFLICT,
            )
        yield vm


def _read_with_quorum(name: str, cluster: ClusterSnapshot) -> VmState:
    vm = read_vm(name, cluster)
    if local_daemons.is_cluster_configured():
        cluster.require_quorum()
    return vm


def plan_definition_change(vm: VmState, edit: Edit) -> tuple[Command, ...]:
    """Plan to change the definition of the VM's next start, and to send it to the other members.

    Change the running VM before these steps. If they fail, the plan can be undone; once they have
    succeeded, no earlier step is undone. `edit` is applied again if the definition has changed
    meanwhile, as in Cockpit. It must accept a definition that has its change already.
    """
    new = edit(vm.stored)
    publish = plan_publish_change("vm", vm.name, vm.cluster, managed=bool(vm.resource))
    if new == vm.stored:
        # An earlier attempt may have stored the change, and failed to publish it.
        return (publish,) if vm.resource else ()
    if len(new.xml) > len(vm.stored.xml):
        _check_size(new)
    replaced: list[VmState] = []

    def store() -> None:
        current = reread_vm(vm)
        changed = new if current.stored == vm.stored else edit(current.stored)
        if not vm.running:
            _check_disks_may_change(current, changed)
        _store(current, changed)
        replaced.append(current)

    def restore() -> None:
        try:
            for before in replaced:
                before.cluster.refresh()
                _store(before, before.stored)
        except (SlipwayError, OSError) as error:
            warn(f"the previous definition of {vm.name} was not restored: {error}")

    copy = ("install", "--mode=0600", "/dev/stdin", str(definition_copy_path(vm.key)))
    argv = copy if vm.resource else (*VIRSH, "define", "/dev/stdin")
    step = Command(argv, input=new.without_secrets().xml, call=store, undo_call=restore)
    return step, publish


def _check_disks_may_change(vm: VmState, new: Vm) -> None:
    """Pacemaker starts a VM without its lock. The copy would then lose a change of the disks."""
    if not vm.resource or copy_disks_from_running_vm(new, vm.stored) == new:
        return
    check_runs_nowhere_else("vm", vm.name, vm, vm.cluster)
    if vm.running:
        raise _make_started_error(vm.name)


def _make_started_error(name: str) -> SlipwayError:
    return SlipwayError(
        f"the VM {name} has started during the change of its disks",
        hint="Repeat the command.",
        code=ErrorCode.CONFLICT,
    )


def _check_size(definition: Vm) -> None:
    """Other members would get no copy of a larger definition, so the VM could not fail over."""
    if len(b64encode(zlib.compress(definition.xml.encode()))) > MAX_DEFINITION_BYTES:
        raise SlipwayError(
            f"the VM's definition would exceed {MAX_DEFINITION_BYTES // 1024} KiB when compressed",
            hint="Shorten its description or its cloud-init settings, or delete snapshots.",
            code=ErrorCode.INVALID,
        )


def _store(vm: VmState, new: Vm) -> None:
    if not vm.resource:
        archive_definition(LIBVIRT_DEFINITIONS_DIR / f"{vm.name}.xml")
        _define(new)
        return
    owner.check_owned_locally("vm", vm.name, vm.cluster)
    # libvirt would read the copy only at the next start, which may be a failover. The check needs
    # more of the node than a definition does, so it counts only if the old definition passes.
    if (problem := _find_problem(new)) and not _find_problem(vm.stored):
        raise SlipwayError(f"libvirt rejects the change: {problem}", code=ErrorCode.INVALID)
    text = new.with_persistent_tpm().xml
    needs_stop = not vm.running and copy_disks_from_running_vm(new, vm.stored) != new

    def write() -> None:
        if needs_stop and hypervisor.is_active(vm.name):
            raise _make_started_error(vm.name)
        if hypervisor.is_persistent(vm.name):
            _define(new)
        with file_lock(running.WATCH_LIST_DIR / f"{vm.key}.lock"):
            write_copy(definition_copy_path(vm.key), text)

    store_managed_definition(vm.key, text, write, vm.cluster)


def _find_problem(definition: Vm) -> str:
    argv = (*VIRSH, "domxml-to-native", "qemu-argv", "--xml", "/dev/stdin")
    convert = call_libvirt(argv, lambda each: each.domainXMLToNative("qemu-argv", definition.xml))
    result = run(convert, input=definition.xml, check=False)
    return result.stderr.strip() if result.status else ""


def _define(definition: Vm) -> None:
    run(define_vm(definition.xml), input=definition.xml)


def plan_new_definition(definition: Vm, cluster: ClusterSnapshot) -> tuple[Command, ...]:
    """Plan to define a new VM, and to send it to the other members. These steps end a creation.

    The definition needs a UUID: libvirt then refuses to replace another VM of the same name.
    """
    _check_size(definition)
    step = Command(
        (*VIRSH, "define", "/dev/stdin"),
        undo=undefine_vm(definition.uuid),
        input=definition.without_secrets().xml,
        mine=make_identity_check(definition.name, definition.uuid),
        call=lambda: _define(definition),
    )
    return step, plan_publish([make_guest_key("vm", definition.name)], cluster)


def make_identity_check(name: str, uuid: str) -> Precondition:
    """Verify that the VM of this name has this UUID. libvirt may finish a call that has failed."""
    query = (*VIRSH, "dumpxml", "--domain", uuid, "--xpath", "/domain/name")

    def format_name(text: str) -> str:
        return f"<name>{html.escape(text, quote=False)}</name>"

    call = call_libvirt(query, lambda each: format_name(each.lookupByUUIDString(uuid).name()))
    return Precondition(call, format_name(name))


def plan_publish(
    keys: Collection[str], cluster: ClusterSnapshot, *, required: bool = False
) -> Command:
    """Plan to send these guests' changes to the other members. No earlier step is undone after it.

    required: a failure is an error. Otherwise it is a warning, as the reconciler retries.
    """

    def send() -> None:
        try:
            if local_daemons.is_cluster_configured():
                publish(keys, cluster)
        except (SlipwayError, OSError) as error:
            message = f"the change is saved, but the other members do not have it yet: {error}"
            if required:
                raise SlipwayError(message, code=ErrorCode.UNAVAILABLE) from error
            warn(message)

    return replace(plan_call(send, "guest", "sync"), final=True)


def plan_publish_change(
    kind: GuestKind, name: str, cluster: ClusterSnapshot, *, managed: bool
) -> Command:
    """Like `plan_publish`, but fail unless an HA-managed guest's change has reached its claim.

    Pacemaker can move the guest at any time. If the new node claims it first, the synchronization
    succeeds by replacing the changed copy with that node's.
    """

    def confirm(send: Callable[[], object]) -> None:
        send()
        try:
            owner.check_owned_locally(kind, name, cluster)
        except SlipwayError as error:
            raise SlipwayError(
                f"outcome unknown: {name} may have moved to another node during the change",
                hint="Check the result, and repeat the command if necessary.",
                code=ErrorCode.UNAVAILABLE,
            ) from error

    step = plan_publish([make_guest_key(kind, name)], cluster, required=managed)
    return replace(step, guard=confirm) if managed else step
