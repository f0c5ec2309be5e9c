"""The cluster's status, its common CPU model, and changes of its members."""

from __future__ import annotations

from pydantic import IPvAnyAddress

from agent.access.scopes import ListScope, Visibility
from agent.cluster import leave, local_daemons, readdress, remove_node, status
from agent.cluster.join import joined_node_name, read_pending_join
from agent.cluster.kit_state import is_forming
from agent.cluster.membership_lock import retry_while_locked
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import cib, corosync_conf, pcs
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.registry import REMOVED_NODES
from agent.cluster.trust.records import TrustRecords
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.configuration import read_section
from agent.configuration.store import list_member_names
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, apply_plan, operation
from agent.core.progress import report_output
from agent.guests.vm.migration import cpu_model
from agent.lifecycle.membership import joining
from agent.lifecycle.membership import leaving as guests
from agent.lifecycle.membership.known_secrets import KnownSecret, list_known_secrets
from agent.lifecycle.membership.link_address import plan_link_move
from agent.node.ceph import STORAGE
from agent.node.config import FORMING_KIT
from agent.ownership import query as definitions_query
from agent.ownership import report
from agent.ownership.keys import definition_copy_path
from agent.storage import registry
from agent.storage.ceph import availability as ceph
from agent.storage.ceph.model import GUEST_STORAGE
from agent.storage.ceph.sync import clean_up_after_leaving
from agent.storage.drbd.availability import explain_unsafe_loss
from agent.storage.management.section import SECTION as STORAGES
from agent.storage.management.sharing import check_storages_can_leave
from agent.storage.model import SharedGroup


class ClusterStatus(status.ClusterState):
    """The cluster's state with the report on its guests, and what removed nodes know."""

    guests: report.DefinitionsReport
    known_secrets: tuple[KnownSecret, ...] = ()


class CommonCpu(LenientModel):
    """The value for virt-install's --cpu, and the VMs that use their host's model instead."""

    option: str
    host_cpu_vms: tuple[str, ...]


class RemoveMemberRequest(Request):
    """The member to remove. `off` confirms that it is powered off.

    `accept_data_loss` removes an offline member although Ceph or a mirror may need it.
    """

    node: str
    off: bool = False
    accept_data_loss: bool = False


class ForgetRequest(Request):
    """A removed node."""

    node: str


class LinkMoveRequest(ChangeRequest):
    """A member, its address on a link, and the address that replaces it."""

    node: str
    old: IPvAnyAddress
    new: IPvAnyAddress


class LinksRequest(ChangeRequest):
    """A member and its new addresses, in link order."""

    node: str
    addresses: tuple[str, ...]


class JoinClusterRequest(Request):
    """A join token, which is empty to resume a join, and this node's Corosync links."""

    token: Secret
    links: tuple[str, ...] = ()


def _drop_guests(state: ClusterStatus, _visible: Visibility) -> ClusterStatus:
    return state.model_copy(update={"guests": report.DefinitionsReport()})


@operation("cluster.status", role=Role.VIEWER, changes=False, scope=ListScope(_drop_guests))
def read_cluster_status(_request: Request, cluster: ClusterSnapshot) -> ClusterStatus:
    """Return the state of the cluster as this node sees it."""
    own = local_node_name()
    state = status.read_cluster(own, cluster)[0]
    known = list_known_secrets(cib.read_saved_records(), state.quorum.server)
    return ClusterStatus(
        **dict(state, guests=report.read_definitions_report(own, cluster)), known_secrets=known
    )


@operation("cluster.processor", role=Role.VIEWER, changes=False)
def read_common_cpu(_request: Request) -> CommonCpu:
    """Return the best CPU model that all online nodes support."""
    state, _ = status.read_cluster(local_node_name(), ClusterSnapshot())
    online = [member.name for member in state.members if member.state == "online"]
    offers = cpu_model.read_domain_capabilities(online)
    option = cpu_model.format_cpu_option(cpu_model.compute_baseline_cpu(offers))
    texts = {
        key: definition_copy_path(key).read_text() for key in definitions_query.read_copy_digests()
    }
    return CommonCpu(option=option, host_cpu_vms=tuple(cpu_model.find_host_cpu_vms(texts)))


@operation("cluster.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_member(request: RemoveMemberRequest) -> None:
    """Remove another node from the cluster."""
    retry_while_locked(lambda: _check_and_remove(request))


def _check_and_remove(request: RemoveMemberRequest) -> None:
    state, _ = status.read_cluster(local_node_name(), ClusterSnapshot())
    ceph.check_node_may_be_removed(
        request.node, off=request.off, accept_data_loss=request.accept_data_loss
    )
    if not request.accept_data_loss and (reason := explain_unsafe_loss(request.node)):
        hint = f"Start {request.node}. If it is lost for good, add --accept-data-loss."
        raise SlipwayError(reason, hint=hint, code=ErrorCode.CONFLICT)
    remove_node.remove_member(request.node, state, off=request.off)


@operation("cluster.forget", role=Role.ADMINISTRATOR, changes=True)
def forget_removed_node(request: ForgetRequest) -> None:
    """Confirm that a removed node was erased, which resolves the alert about its secrets."""
    corosync_conf.require_corosync_conf()
    shared, record = Cib(), REMOVED_NODES[request.node]
    if not record.exists(shared.texts()):
        raise SlipwayError(
            f"the cluster lists no secrets of a removed node {request.node}",
            hint="See: slipway cluster status",
            code=ErrorCode.NOT_FOUND,
            field="node",
        )
    record.delete(shared)


@operation("cluster.links.set", role=Role.ROOT, changes=True)
def set_links(request: LinksRequest) -> Plan:
    """Change a member's Corosync addresses."""
    ceph.check_addresses_may_change(request.node, request.addresses)
    return readdress.change_addresses(
        request.node, request.addresses, local_node_name(), dry_run=request.dry_run
    )


@operation("cluster.links.move", role=Role.ROOT, changes=True)
def move_link(request: LinkMoveRequest) -> Plan:
    """Give a member another address in the network of a cluster link."""

    def change(addresses: tuple[str, ...], dry_run: bool) -> Plan:
        return set_links(LinksRequest(node=request.node, addresses=addresses, dry_run=dry_run))

    steps = list(plan_link_move(request.node, str(request.old), str(request.new), change))
    return apply_plan(steps, dry_run=request.dry_run)


@operation("join.check", role=Role.ROOT, changes=False)
def check_join(_request: Request) -> bool:
    """Return whether an interrupted join can be resumed. Raises SlipwayError on a member."""
    joining.check_not_member()
    return read_pending_join() is not None


@operation("join", role=Role.ROOT, changes=True)
def join_cluster(request: JoinClusterRequest) -> None:
    """Join the cluster that issued the token, or resume an interrupted join."""
    joining.join_with_token(request.token.get_secret_value(), request.links)


@operation("cluster.leave", role=Role.ROOT, changes=True)
def leave_cluster(request: ChangeRequest) -> None:
    """Leave the cluster, or resume an interrupted departure."""
    if _is_waiting_for_membership():
        if request.dry_run:
            report_output("this node is not a member yet; it would stop trying to become one")
            return
        folder = ClusterStateDir()
        joining.retry_until_done(lambda: _stop_waiting_for_membership(folder))
    elif local_daemons.is_cluster_configured():
        own, shared = local_node_name(), Cib()
        leave.check_can_leave(
            own, status.read_cluster(own, ClusterSnapshot())[0], TrustRecords(shared.texts())
        )
        departure = guests.read_guest_state_before_leave()
        report_output(guests.format_leave_plan(departure))
        guests.check_guests_can_leave(departure)
        ceph.check_node_may_be_removed(own)
        _check_shared_storages(own)
        if request.dry_run:
            return
        guests.detach_guests(departure, shared)
        leave.request_removal(own, shared)
    elif not joined_node_name():
        corosync_conf.require_corosync_conf()
    elif request.dry_run:
        report_output("this node is no longer a member; its cluster configuration would be deleted")
        return
    guests.delete_cluster_guest_state()
    clean_up_after_leaving()
    leave.become_standalone()
    report_output("this node is standalone now")


def _check_shared_storages(node: str) -> None:
    storages = registry.load()
    if storages.get(STORAGE) == GUEST_STORAGE:
        raise SlipwayError(
            f"only members can use the storage {STORAGE}",
            hint="Migrate the guests that use it, or move their disks, and then run on this node: "
            f"slipway storage delete {STORAGE}",
            code=ErrorCode.CONFLICT,
        )
    if any(isinstance(each, SharedGroup) for each in storages.values()):
        others = [name for name in list_member_names() if name != node]
        check_storages_can_leave(storages, read_section(STORAGES), others)


def _is_waiting_for_membership() -> bool:
    """Return whether the node has a kit or a join token that has not made it a member yet."""
    if joined_node_name():
        return False
    pending = FORMING_KIT.exists() or read_pending_join() is not None
    return is_forming() or (pending and not local_daemons.is_cluster_configured())


def _stop_waiting_for_membership(folder: ClusterStateDir) -> None:
    with folder.alone():
        if _is_waiting_for_membership():
            folder.write(folder.left, "", secret=False)
        if is_forming(folder):
            pcs.destroy_local_cluster()
