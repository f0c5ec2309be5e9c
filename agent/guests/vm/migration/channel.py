"""Chooses how a live migration travels, and prepares both nodes for it."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import AbstractContextManager
from dataclasses import dataclass, replace
from functools import partial

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.caller import Role, acting_as, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.ports import format_host
from agent.core.progress import warn
from agent.core.wait import Backoff, retry_with_backoff
from agent.guests.vm.migration import certificates, site_tls
from agent.guests.vm.migration.target import (
    TrustRequest,
    check_room,
    exchange_certificates,
    read_site_certificates,
    refuse_clear_text,
)
from agent.ha.plan import MIGRATION_URI
from agent.ha.transfers.model import Route
from agent.ha.transfers.query import find_route
from agent.runtime.dispatch import router
from agent.runtime.dispatch.client import ServiceUnreachable

TUNNELLED = "--tunnelled"
# The target's service may be restarting, or starting after a boot.
SERVICE_RETRIES = Backoff(first=1, longest=4, total=20)


@dataclass(frozen=True)
class Channel:
    """A migration's route, and whether QEMU encrypts the data itself."""

    route: Route = Route()
    uses_tls: bool = False


def adapt_options(options: Sequence[str], node: str, channel: Channel) -> tuple[str, ...]:
    """Add a channel to the options of `virsh migrate`. Those of a site have precedence. Pure."""
    added: dict[str, str] = {}
    if channel.uses_tls:
        options = [option for option in options if option != TUNNELLED]
        # In QEMU 10.0, the main connection can crash the VM when TLS renews its key after about
        # 64 GB (QEMU issue 1937). --parallel moves the RAM to connections that are not affected.
        added |= {"--tls": "", "--tls-destination": node, "--parallel": ""}
    if address := channel.route.address:
        added["--migrateuri"] = MIGRATION_URI.format(format_host(address))
    if limit := channel.route.bandwidth_mib:
        # libvirt copies all disks at once, and gives the whole limit to each.
        added["--bandwidth"] = str(max(limit // _count_streams(options), 1))
    present = {option.partition("=")[0] for option in options}
    new = (f"{k}={v}" if v else k for k, v in added.items() if k not in present)
    return (*options, *new)


def _count_streams(options: Sequence[str]) -> int:
    disks = dict(zip(options, options[1:], strict=False)).get("--migrate-disks", "")
    return disks.count(",") + 1


def prepare_channel(
    node: str, cluster: ClusterSnapshot, *, tunnelled: bool, dry_run: bool = False
) -> Channel:
    """Prepare a live migration from this node to a member. Raises SlipwayError or OSError.

    `tunnelled`: the VM has no local disks, so libvirt's encrypted connection can carry it. That
    connection always uses the first cluster link.
    """
    route = find_route("migration", node, cluster)
    if tunnelled and not route.address:
        return Channel(route)
    # An attacker who blocks a port must not disable encryption, so a silent target is an error.
    attempt = partial(_establish_trust, node, dry_run=dry_run)
    try:
        retry_with_backoff(attempt, ServiceUnreachable, lambda *_: None, SERVICE_RETRIES)
    except SlipwayError as error:
        if not tunnelled or error.code is not ErrorCode.CONFLICT:
            raise
        warn(f"using the first cluster link, because otherwise {error.message}")
        return Channel(replace(route, address=""))
    return Channel(route, uses_tls=True)


def acting_as_administrator() -> AbstractContextManager[None]:
    """An operator may migrate a VM, but may not call the target's operations directly."""
    caller = current_caller()
    return acting_as(replace(caller, role=max(caller.role, Role.ADMINISTRATOR)))


def check_target_room(node: str) -> None:
    """Raise SlipwayError if the target reports a full disk."""
    try:
        with acting_as_administrator():
            router.call(check_room, Request(), node)
    except SlipwayError as error:
        if error.code is ErrorCode.CONFLICT:
            raise


def check_encryption(node: str) -> None:
    """Raise SlipwayError if a migration with local disks is known to be refused."""
    try:
        _establish_trust(node, dry_run=True)
    except SlipwayError as error:
        if error.code is ErrorCode.CONFLICT:
            raise


def _establish_trust(node: str, *, dry_run: bool) -> None:
    """Make QEMU on both nodes trust each other. Raises SlipwayError or OSError."""
    with acting_as_administrator():
        if site_tls.has_site_settings():
            _check_site_certificates(node)
            return
        ca = "" if dry_run else certificates.ensure_identity(local_node_name())
        reply = router.call(exchange_certificates, TrustRequest(ca=ca, dry_run=dry_run), node)
    if not reply.encrypts:
        raise refuse_clear_text(f"{node} has its own TLS settings for QEMU")
    if not dry_run:
        certificates.trust_member(node, reply.ca, corosync_conf.list_node_names())


def _check_site_certificates(node: str) -> None:
    own = f"{local_node_name()} has its own TLS settings for QEMU"
    try:
        theirs = router.call(read_site_certificates, Request(), node)
    except SlipwayError as error:
        if error.code is ErrorCode.NOT_FOUND:
            raise refuse_clear_text(f"{own}, and {node} has not been upgraded yet") from error
        raise
    if reason := site_tls.explain_distrust(site_tls.read_certificates(), theirs, node):
        raise refuse_clear_text(f"{own}, and {reason}")
