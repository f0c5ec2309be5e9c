"""Checks that a name is free. Names are unique among the VMs and containers of a cluster."""

from __future__ import annotations

from contextlib import suppress

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import CommandFailed, CommandTimeout, ErrorCode, SlipwayError
from agent.guest_model.lxc import query as containers
from agent.guest_model.lxc.model import CONFIG_FILE, METADATA_FILE, container_dir
from agent.node import hypervisor
from agent.ownership import owner, query
from agent.ownership.keys import SUFFIXES, GuestKind, make_guest_key
from agent.ownership.limits import check_guest_limit


def is_on_this_node(kind: GuestKind, name: str) -> bool:
    """Return whether the node has the guest, even incompletely. libvirt need not be running."""
    if kind == "vm":
        folders = (query.LIBVIRT_DEFINITIONS_DIR, hypervisor.RUNNING_VMS)
        paths = [folder / f"{name}.xml" for folder in folders]
    else:
        paths = [container_dir(name) / each for each in (CONFIG_FILE, METADATA_FILE)]
    return any(x.exists() for x in (*paths, query.HA_MARKER_DIR / make_guest_key(kind, name)))


def is_name_on_this_node(name: str) -> bool:
    """Return whether the node has a guest of either kind with this name."""
    return any(is_on_this_node(kind, name) for kind in SUFFIXES)


def check_name_free(kind: GuestKind, name: str, cluster: ClusterSnapshot) -> None:
    """Raise SlipwayError unless a new guest can have this name.

    Take the name's lock before the snapshot is read.
    """
    if is_name_on_this_node(name) or _is_ha_managed(name, cluster):
        raise SlipwayError(
            f"a guest named {name} already exists",
            hint="Choose another name, or delete that guest; see: slipway guest list --cluster",
            code=ErrorCode.CONFLICT,
            field="name",
        )
    if kind == "container":
        containers.check_name_unused(name)
    owner.check_name_unused_elsewhere(name, cluster)
    check_guest_limit(make_guest_key(kind, name), cluster)


def _is_ha_managed(name: str, cluster: ClusterSnapshot) -> bool:
    """Such a guest may have no files yet on the node to which Pacemaker has moved it."""
    with suppress(CommandFailed, CommandTimeout):
        keys = {make_guest_key(kind, name) for kind in SUFFIXES}
        if local_daemons.is_cluster_configured():
            return bool(keys & query.parse_ha_guests(cluster.get_section("resources")))
    return False
