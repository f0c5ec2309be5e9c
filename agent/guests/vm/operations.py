"""The operations that create, show, change, start, stop and delete VMs."""

from __future__ import annotations

from pydantic import JsonValue

from agent.access.scopes import VM, CreationScope, GuestScope
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.network.libvirt import member_uri
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Plan, apply_plan, operation
from agent.core.progress import warn
from agent.guest_model.document import parsing_definition
from agent.guest_model.vm import Vm
from agent.guests import changes
from agent.guests.driver import Shutdown
from agent.guests.numbers.holding import reserving_number
from agent.guests.power import choose_power_node, start, stop, suspend
from agent.guests.vm import creation, details, interaction, model, power, removal, settings
from agent.guests.vm.configuration import VmConfiguration, read_configuration
from agent.guests.vm.definition import inspect_vm, lock_vm, read_vm
from agent.guests.vm.details import VmDetails
from agent.guests.vm.model import VmQuery, VmRequest, locate_vm
from agent.node.guest_lock import lock_guest
from agent.node.hypervisor import SYSTEM_URI, choose_vm_identifier

ADMINISTRATOR = Role.ADMINISTRATOR
TRIM_SECONDS = 600


class VmConsole(LenientModel):
    """The node of a running VM, and the URI at which other members reach that node's libvirt.

    `domain` identifies the VM to virsh.
    """

    node: str
    uri: str
    domain: str

    def choose_uri(self, node: str) -> str:
        """Return the URI at which `node` reaches the VM."""
        return SYSTEM_URI if node == self.node else self.uri


def _locate_power(request: VmRequest) -> str:
    return choose_power_node(request.name, "vm")


@operation(
    "vm.create",
    role=ADMINISTRATOR,
    changes=True,
    task=True,
    locate=creation.choose_vm_node,
    scope=CreationScope("vm"),
)
def create_new_vm(request: model.CreateRequest, cluster: ClusterSnapshot) -> Plan:
    """Create a VM, and start it if it has something to boot."""
    with (
        lock_guest(request.name, "vm create", skip=request.dry_run),
        reserving_number(request.number, "vm", request.name, cluster, dry_run=request.dry_run),
    ):
        return creation.create_vm(request, cluster)


@operation("vm.show", role=Role.VIEWER, changes=False, locate=locate_vm, scope=VM)
def read_vm_details(request: VmQuery, cluster: ClusterSnapshot) -> VmDetails:
    """Return a VM's state, its settings, and the changes that wait for a restart."""
    return details.describe_vm(inspect_vm(request.name, cluster))


@operation("vm.configuration", role=Role.VIEWER, changes=False, locate=locate_vm, scope=VM)
def read_vm_configuration(request: VmQuery, cluster: ClusterSnapshot) -> VmConfiguration:
    """Return all settings of a VM, with its drives by slot."""
    with parsing_definition(request.name):
        return read_configuration(inspect_vm(request.name, cluster))


@operation("vm.agent", role=Role.VIEWER, changes=False, locate=locate_vm, scope=VM)
def query_vm_agent(request: model.AgentQuery, cluster: ClusterSnapshot) -> JsonValue:
    """Return the answer of a running VM's guest agent to a query."""
    return interaction.query_agent(inspect_vm(request.name, cluster), request.query)


@operation("vm.exec", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def start_program_in_vm(request: model.ExecRequest, cluster: ClusterSnapshot) -> int:
    """Have a running VM's guest agent start a program, and return its process ID."""
    words = [each.get_secret_value() for each in request.words]
    data = request.input.get_secret_value() if request.input else ""
    return interaction.start_program(inspect_vm(request.name, cluster), words, data)


@operation("vm.exec-status", role=ADMINISTRATOR, changes=False, locate=locate_vm, scope=VM)
def read_program_in_vm(request: model.ProgramQuery, cluster: ClusterSnapshot) -> model.ProgramState:
    """Return the state and the output of such a program."""
    return interaction.read_program(inspect_vm(request.name, cluster), request.pid)


@operation("vm.trim", role=Role.OPERATOR, changes=False, locate=locate_vm, scope=VM)
def trim_vm_disks(request: VmQuery, cluster: ClusterSnapshot) -> None:
    """Have the guest discard its free blocks, which a live copy has allocated. It may decline."""
    try:
        if (vm := inspect_vm(request.name, cluster)).running:
            interaction.call_agent(vm, "fstrim", seconds=TRIM_SECONDS)
    except SlipwayError as error:
        warn(f"the disks were not trimmed: {error.message}")


@operation("vm.send-keys", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def send_vm_keys(request: model.KeysRequest, cluster: ClusterSnapshot) -> Plan:
    """Press keys on a running VM's keyboard."""
    step = interaction.plan_key_press(
        inspect_vm(request.name, cluster), request.keys.get_secret_value()
    )
    return apply_plan([step], dry_run=request.dry_run)


@operation("vm.set", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def change_vm_settings(request: model.SetRequest, cluster: ClusterSnapshot) -> Plan:
    """Change a VM's settings, also in the running VM where that is possible."""
    with lock_vm(request.name, "vm set", cluster, skip=request.dry_run) as vm:
        return settings.set_vm(vm, request)


@operation("vm.nic.add", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def add_vm_nic(request: model.AddNicRequest, cluster: ClusterSnapshot) -> Plan:
    """Add a NIC to a VM."""
    with lock_vm(request.name, "vm nic add", cluster, skip=request.dry_run) as vm:
        return settings.add_nic(vm, request.settings, dry_run=request.dry_run)


@operation("vm.nic.set", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def change_vm_nic(request: model.SetNicRequest, cluster: ClusterSnapshot) -> Plan:
    """Change a VM's NIC."""
    with lock_vm(request.name, "vm nic set", cluster, skip=request.dry_run) as vm:
        return settings.set_nic(vm, request.nic, request.settings, dry_run=request.dry_run)


@operation("vm.nic.remove", role=ADMINISTRATOR, changes=True, locate=locate_vm, scope=VM)
def remove_vm_nic(request: model.NicRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove a VM's NIC."""
    with lock_vm(request.name, "vm nic remove", cluster, skip=request.dry_run) as vm:
        return settings.remove_nic(vm, request.nic, dry_run=request.dry_run)


@operation(
    "vm.rename",
    role=ADMINISTRATOR,
    changes=True,
    task=True,
    locate=locate_vm,
    scope=GuestScope("vm", renamed="new"),
)
def rename_stopped_vm(request: model.RenameRequest, cluster: ClusterSnapshot) -> Plan:
    """Rename a stopped VM."""
    return changes.rename_guest("vm", request.name, request.new, cluster, dry_run=request.dry_run)


@operation("vm.delete", role=ADMINISTRATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def delete_stopped_vm(request: VmRequest, cluster: ClusterSnapshot) -> Plan:
    """Delete a stopped VM with its volumes, HA resource, replication job and firmware state."""
    return changes.delete_guest("vm", request.name, cluster, dry_run=request.dry_run)


@operation("vm.delete-leftovers", role=ADMINISTRATOR, changes=True)
def delete_vm_leftovers(request: model.LeftoversRequest) -> None:
    """Delete this node's firmware state and replicas of a VM that another member has deleted."""
    removal.delete_leftovers(Vm(request.xml.get_secret_value()), request.datasets)


@operation("vm.start", role=Role.OPERATOR, changes=True, task=True, locate=_locate_power, scope=VM)
def boot_vm(request: VmRequest, cluster: ClusterSnapshot) -> Plan:
    """Start a VM, and wait until it runs."""
    return start("vm", request.name, cluster, dry_run=request.dry_run)


@operation("vm.stop", role=Role.OPERATOR, changes=True, task=True, locate=_locate_power, scope=VM)
def shut_down_vm(request: model.StopRequest, cluster: ClusterSnapshot) -> Plan:
    """Stop a VM, and wait until it is off."""
    how = Shutdown(request.force, request.timeout, request.force_after_timeout)
    return stop("vm", request.name, how, cluster, dry_run=request.dry_run)


@operation("vm.reboot", role=Role.OPERATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def reboot_running_vm(request: model.RebootRequest, cluster: ClusterSnapshot) -> Plan:
    """Reboot a VM, and apply its pending changes. Like a forced stop, a reset takes no lock."""
    with lock_guest(request.name, "vm reboot", skip=request.dry_run or request.force):
        vm = read_vm(request.name, cluster)
        commands = power.plan_reboot(vm, force=request.force, timeout=request.timeout)
        return apply_plan(commands, dry_run=request.dry_run, undo=True)


@operation("vm.suspend", role=Role.OPERATOR, changes=True, locate=locate_vm, scope=VM)
def pause_vm(request: VmRequest, cluster: ClusterSnapshot) -> Plan:
    """Pause a VM's vCPUs. It keeps its RAM."""
    return suspend("vm", request.name, cluster, suspended=True, dry_run=request.dry_run)


@operation("vm.hibernate", role=Role.OPERATOR, changes=True, task=True, locate=locate_vm, scope=VM)
def hibernate_vm(request: VmRequest, cluster: ClusterSnapshot) -> Plan:
    """Save a VM's RAM on its node, and stop it. Its next start continues from there."""
    with lock_vm(request.name, "vm hibernate", cluster, skip=request.dry_run) as vm:
        return apply_plan([power.plan_hibernation(vm)], dry_run=request.dry_run)


@operation("vm.resume", role=Role.OPERATOR, changes=True, locate=locate_vm, scope=VM)
def continue_vm(request: VmRequest, cluster: ClusterSnapshot) -> Plan:
    """Let a suspended VM continue."""
    return suspend("vm", request.name, cluster, suspended=False, dry_run=request.dry_run)


@operation("vm.console", role=ADMINISTRATOR, changes=False, locate=locate_vm)
def find_vm_console(request: VmQuery, cluster: ClusterSnapshot) -> VmConsole:
    """Return where `virsh console` reaches a running VM."""
    vm = inspect_vm(request.name, cluster)
    power.require_running(vm)
    node = local_node_name()
    uri = member_uri(node) if local_daemons.is_cluster_configured() else SYSTEM_URI
    return VmConsole(node=node, uri=uri, domain=choose_vm_identifier(vm.name, vm.stored.uuid))
