"""The cluster's operations that do not involve guests.

The others are in agent.lifecycle.membership.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Annotated, Literal

from pydantic import Field

from agent.cluster import (
    create,
    floating_ip,
    join_tokens,
    local_daemons,
    qdevice,
    status,
)
from agent.cluster.clock import peers
from agent.cluster.join import joined_node_name, read_pending_join
from agent.cluster.kit_state import check_not_forming
from agent.cluster.membership_lock import lock_membership, retry_while_locked
from agent.cluster.names import check_node_name, local_node_name
from agent.cluster.network import links
from agent.cluster.pacemaker import corosync_conf, fencing
from agent.cluster.pacemaker.cib import Cib, limit_scheduler_inputs
from agent.cluster.pacemaker.pcs import Pcsd
from agent.cluster.reconcile import reconcile_credentials
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.trust import renewal
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.caller import Role
from agent.core.duration import LONGEST
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Plan, Request, Secret, apply_plan, operation
from agent.core.progress import report_output
from agent.core.request_fields import Option
from agent.core.scope import Scope
from agent.node import config
from agent.node.systemd import Systemd


class CreateClusterRequest(Request):
    """The new cluster's name, and whether to enable fencing."""

    name: str
    ha: bool = False


class QdeviceRequest(Request):
    """The quorum device's server. `certificates` includes a private key."""

    host: str
    algorithm: Literal["ffsplit", "lms"] = "ffsplit"
    certificates: Secret


class VirtualIpRequest(ChangeRequest):
    """The virtual IP address, as ADDRESS/PREFIX."""

    address: str


class VirtualIpStatus(LenientModel):
    """The virtual IP address if one is set, and the node that has it if it is active."""

    address: str | None
    node: str | None


class CreateTokenRequest(Request):
    """A token's lifetime, the node that may use it, and whether that node replaces a member."""

    seconds: float = Field(gt=0, le=LONGEST.total_seconds())
    node: Annotated[str | None, Option("only a node with this name may use it", "NAME")] = None
    replace: Annotated[bool, Option("the node replaces an offline member of the same name")] = False


class RevokeTokenRequest(Request):
    """The public ID of a join token."""

    # The limit keeps a whole token, given by mistake, out of the error and the audit log.
    id: str = Field(max_length=32)


@operation("cluster.create", role=Role.ROOT, changes=True)
def create_cluster(request: CreateClusterRequest) -> None:
    """Create the cluster, or resume an interrupted creation."""
    check_node_name(request.name)
    check_not_forming()
    folder = ClusterStateDir()
    if read_pending_join() or (joined_node_name() and local_daemons.is_cluster_configured()):
        raise SlipwayError(
            "this node belongs to a cluster already",
            hint="slipway cluster status; to abandon an unfinished join: slipway cluster leave",
            code=ErrorCode.CONFLICT,
        )
    if joined_node_name():
        # The node was removed from its previous cluster, whose certificates are useless now.
        folder.set_aside()
        folder.forget_earlier()
    settings = config.load()
    link_specs = settings.cluster.links or (settings.management_interface,)
    own = links.resolve_link_addresses(
        link_specs, links.read_local_addresses(), settings.cluster.ipv4_links
    )
    if request.ha:
        fencing.ensure_watchdog()
    new = create.ClusterSpec(request.name, settings.name, own, ha=request.ha)
    create.create_cluster(
        new, Systemd(), say=lambda text: report_output(f"slipway cluster create: {text}")
    )


@operation("cluster.renew-authority", role=Role.ADMINISTRATOR, changes=True)
def renew_authority(_request: Request) -> None:
    """Replace the cluster's CA with one whose key is on this node."""
    retry_while_locked(_replace_authority)


def _replace_authority() -> None:
    own, shared = local_node_name(), Cib()
    state, _ = status.read_cluster(own, ClusterSnapshot())
    if not state.quorum.quorate:
        raise SlipwayError(
            "this node has no quorum", hint="slipway cluster status", code=ErrorCode.NO_QUORUM
        )
    with lock_membership(shared, own):
        renewal.replace_authority(state.name, own, ClusterStateDir(), shared)


@operation("cluster.qdevice.add", role=Role.ROOT, changes=True)
def add_qdevice(request: QdeviceRequest) -> None:
    """Add the quorum device."""
    server = qdevice.QuorumDeviceServer(request.host, request.algorithm)
    qdevice.add_device(server, request.certificates.get_secret_value(), local_node_name())


@operation("cluster.qdevice.remove", role=Role.ROOT, changes=True)
def remove_qdevice(_request: Request) -> None:
    """Remove the quorum device."""
    qdevice.remove_device(local_node_name())


@operation("cluster.address.show", role=Role.VIEWER, changes=False, scope=Scope())
def read_address(_request: Request, cluster: ClusterSnapshot) -> VirtualIpStatus:
    """Return the virtual IP address and the node that has it."""
    virtual_ip = floating_ip.read_virtual_ip(cluster)
    if not virtual_ip:
        return VirtualIpStatus(address=None, node=None)
    return VirtualIpStatus(
        address=str(virtual_ip), node=floating_ip.find_holder(cluster.status) or None
    )


@operation("cluster.address.set", role=Role.ADMINISTRATOR, changes=True)
def set_address(request: VirtualIpRequest, cluster: ClusterSnapshot) -> Plan:
    """Set the virtual IP address. Raises SlipwayError if it cannot be used."""
    wanted = floating_ip.parse_virtual_ip(request.address)
    state, _ = status.read_cluster(local_node_name(), cluster)
    floating_ip.check_virtual_ip(wanted, state, links.read_local_addresses())
    commands = floating_ip.plan_set(wanted, floating_ip.read_virtual_ip(cluster))
    return apply_plan(commands, dry_run=request.dry_run)


@operation("cluster.address.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_address(request: ChangeRequest, cluster: ClusterSnapshot) -> Plan:
    """Remove the virtual IP address. Raises SlipwayError if there is none."""
    commands = floating_ip.plan_remove(floating_ip.read_virtual_ip(cluster))
    return apply_plan(commands, dry_run=request.dry_run)


@operation("cluster.share-time", role=Role.ROOT, changes=True)
def share_time(_request: Request) -> None:
    """Make this node a time source for the other members."""
    peers.sync_clock_and_serve_ntp()


@operation("certificates.refresh", role=Role.ROOT, changes=True)
def refresh_credentials(_request: Request) -> None:
    """Renew the certificate and keys that are due."""
    reconcile_credentials(ClusterStateDir(), Cib(), Pcsd(), Systemd())
    # Every member runs this periodically, so the limits also reach upgraded clusters.
    with suppress(TransientError):
        limit_scheduler_inputs()


# This must never become a task, because a task's result is stored and viewers can read it.
@operation("token.create", role=Role.ADMINISTRATOR, changes=True)
def create_join_token(request: CreateTokenRequest) -> str:
    """Create a join token and return it. It is a secret."""
    return retry_while_locked(
        lambda: join_tokens.create_token(
            ClusterStateDir(), Cib(), Pcsd(), request.seconds, request.node, replace=request.replace
        )
    ).encode()


@operation("token.list", role=Role.ADMINISTRATOR, changes=False)
def list_join_tokens(_request: Request) -> tuple[join_tokens.ListedToken, ...]:
    """Return the tokens that are valid or in use, without their secrets."""
    return join_tokens.list_tokens(Cib())


@operation("token.revoke", role=Role.ADMINISTRATOR, changes=True)
def revoke_join_token(request: RevokeTokenRequest) -> None:
    """Revoke a join token."""
    join_tokens.revoke_token(Cib(), request.id, corosync_conf.list_node_names())
