"""The operations on guests of both kinds."""

from __future__ import annotations

from pathlib import Path

from agent.access.scopes import GuestScope, ListScope, keep_guests
from agent.cluster.names import local_node_name
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, operation
from agent.core.request_fields import Open
from agent.guest_model.vm import Vm
from agent.guests import power, query, shutdown
from agent.guests.driver import Shutdown
from agent.guests.model import Guest, GuestName, GuestOwner, PowerName
from agent.guests.vm import seed
from agent.guests.vm.migration.channel import TUNNELLED, adapt_options, prepare_channel
from agent.guests.vm.migration.firmware import send_firmware
from agent.ha import handover
from agent.ha.replication.jobs import keep_diverged_disks
from agent.node.guest_lock import lock_guest
from agent.ownership.keys import GuestKind, make_guest_key
from agent.ownership.query import read_active_guests
from agent.ownership.running import save_stopped_vm_state
from agent.ownership.start_guard import authorize_start, transfer_claim


class GuestList(LenientModel):
    """A node's VMs and then its containers."""

    guests: tuple[Guest, ...]


class GuestOwnerList(LenientModel):
    """The cluster's guests."""

    guests: tuple[GuestOwner, ...]


class ActivityQuery(Request):
    """Names a guest."""

    name: GuestName
    kind: GuestKind


class GuestActivity(LenientModel):
    """Whether a guest is running or suspended on `node`, which is the node that can stop it."""

    node: str
    is_active: bool
    is_ha_managed: bool


class StartRequest(ChangeRequest):
    """Names a guest. The kind is needed only if a VM and a container have the name."""

    name: Open[PowerName]
    kind: Open[GuestKind | None] = None


class StopRequest(StartRequest):
    """Names a guest to shut down, or with `force` to power off."""

    force: Open[bool] = False


class StartCheckRequest(Request):
    """Names a guest that is about to start. `source` is a container's configuration file."""

    kind: GuestKind
    name: str
    source: Path | None = None


class TransferRequest(Request):
    """Names a guest and its new owner."""

    kind: GuestKind
    name: str
    node: str


class VmXmlRequest(Request):
    """Holds a VM's XML, which may contain a console password."""

    xml: Secret


class PublishRequest(Request):
    """Names the Pacemaker resource of a VM."""

    resource: str


class SendFirmwareRequest(Request):
    """Names a stopped VM and the destination node."""

    name: str
    node: str


class MigrationOptionsRequest(Request):
    """Holds a live migration's target, the options of `virsh migrate`, and the VM's resource."""

    node: str
    options: tuple[str, ...]
    resource: str = ""


def _locate(request: StartRequest | ActivityQuery) -> str:
    return power.choose_power_node(request.name, request.kind)


@operation("guest.list", role=Role.VIEWER, changes=False, scope=ListScope(keep_guests))
def list_local_guests(_request: Request) -> GuestList:
    """List this node's guests with their state."""
    return GuestList(guests=query.list_guests())


@operation("guest.list-cluster", role=Role.VIEWER, changes=False, scope=ListScope(keep_guests))
def list_cluster_guests(_request: Request, cluster: ClusterSnapshot) -> GuestOwnerList:
    """List the guests of all members with their owners."""
    return GuestOwnerList(guests=query.list_guest_owners(cluster.texts()))


@operation("guest.activity", role=Role.VIEWER, changes=False, locate=_locate)
def read_guest_activity(request: ActivityQuery) -> GuestActivity:
    """Return whether a guest is active. Neither its storage nor its agent can delay the answer."""
    key = make_guest_key(request.kind, request.name)
    return GuestActivity(
        node=local_node_name(),
        is_active=key in read_active_guests([key]),
        is_ha_managed=bool(power.find_resource(request.kind, request.name, ClusterSnapshot())),
    )


@operation("guest.start", role=Role.OPERATOR, changes=True, locate=_locate, scope=GuestScope(None))
def start_guest(request: StartRequest, cluster: ClusterSnapshot) -> Plan:
    """Start a guest, or have Pacemaker start it."""
    return power.start(request.kind, request.name, cluster, dry_run=request.dry_run, wait=False)


@operation("guest.stop", role=Role.OPERATOR, changes=True, locate=_locate, scope=GuestScope(None))
def stop_guest(request: StopRequest, cluster: ClusterSnapshot) -> Plan:
    """Stop a guest, or have Pacemaker stop it."""
    how = Shutdown(force=request.force, wait=False)
    return power.stop(request.kind, request.name, how, cluster, dry_run=request.dry_run)


@operation("guest.shut-down", role=Role.ROOT, changes=True)
def shut_down_all_guests(_request: Request) -> None:
    """Shut down all guests, because the node is shutting down."""
    shutdown.shut_down_local_guests(shutdown.read_shutdown_timeout())


@operation("guest.resume", role=Role.ROOT, changes=True)
def resume_guests(_request: Request) -> None:
    """Start the guests that were running before the node shut down."""
    shutdown.start_previously_running_guests()


@operation("guest.defer-autostart", role=Role.ROOT, changes=True)
def defer_guest_autostart(_request: Request) -> None:
    """Keep libvirt and LXC from starting guests at this boot, if guests have a start order."""
    shutdown.defer_autostart()


@operation("guest.write-seed", role=Role.ROOT, changes=True)
def write_vm_seed(request: VmXmlRequest) -> None:
    """Write the cloud-init seed of a VM that is about to start."""
    seed.write_seed(Vm(request.xml.get_secret_value()))


@operation("guest.may-start", role=Role.ROOT, changes=True)
def authorize_guest_start(request: StartCheckRequest, cluster: ClusterSnapshot) -> None:
    """Prepare a guest's start on this node, or raise SlipwayError if it must not start."""
    authorize_start(request.kind, request.name, request.source, cluster)


@operation("guest.give", role=Role.ROOT, changes=True)
def transfer_guest(request: TransferRequest) -> None:
    """Transfer the ownership of a guest to another node."""
    with lock_guest(request.name, "guest give"):
        transfer_claim(request.kind, request.name, request.node)


@operation("guest.record-stop", role=Role.ROOT, changes=True)
def record_stopped_vm(request: VmXmlRequest) -> None:
    """Record the disks and firmware state of an HA-managed VM that has just stopped."""
    save_stopped_vm_state(Vm(request.xml.get_secret_value()), local_node_name())


@operation("guest.publish", role=Role.ROOT, changes=True)
def publish_vm_state(request: PublishRequest, cluster: ClusterSnapshot) -> None:
    """Send what an HA-managed VM has changed to the other members."""
    handover.save_and_publish_vm_state(request.resource, cluster)


@operation("guest.prepare-migration", role=Role.ROOT, changes=True)
def prepare_ha_migration(
    request: MigrationOptionsRequest, cluster: ClusterSnapshot
) -> tuple[str, ...]:
    """Prepare both nodes for Pacemaker's migration of a VM, and return the options to use."""
    keep_diverged_disks(request.resource, request.node, cluster)
    channel = prepare_channel(request.node, cluster, tunnelled=TUNNELLED in request.options)
    return adapt_options(request.options, request.node, channel)


@operation("guest.send-firmware", role=Role.ROOT, changes=True)
def send_vm_firmware(request: SendFirmwareRequest) -> None:
    """Copy a stopped VM's firmware state to another member."""
    send_firmware(request.name, request.node)
