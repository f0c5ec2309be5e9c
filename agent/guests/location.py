"""Finds the member that must run an operation on a guest, for most guests without a program."""

from __future__ import annotations

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.ownership import owner, query
from agent.ownership.keys import CLAIMS, SUFFIXES, GuestKind, definition_copy_path, make_guest_key
from agent.ownership.names import is_on_this_node


def locate(name: str, kind: GuestKind | None) -> str:
    """Return the member that has a guest, like `locate_guest`; the `locate` of an operation."""
    if any(is_plainly_local(each, name) for each in SUFFIXES if kind in (None, each)):
        return local_node_name()
    return owner.locate_guest(name, kind, ClusterSnapshot())


def is_plainly_local(kind: GuestKind, name: str) -> bool:
    """Return whether this member has and owns a guest that is not HA-managed.

    This searches the CIB that Pacemaker has saved, which can be a moment old. A change must
    therefore check the owner again when it holds the guest's lock.
    """
    key = make_guest_key(kind, name)
    if not (local_daemons.is_cluster_configured() and is_on_this_node(kind, name)):
        return False
    try:
        saved = cib.SAVED.read_bytes()
    except OSError:
        return False
    if (query.HA_MARKER_DIR / key).exists() or bytes(definition_copy_path(key)) in saved:
        return False
    # Parsing the file would take longer with each guest. A claim has no characters to escape.
    before = f' name="{cib.PREFIX}{CLAIMS[key].name}" value="'.encode()
    if (start := saved.find(before)) < 0:
        return False
    text = saved[start + len(before) : saved.find(b'"', start + len(before))]
    claim = CLAIMS[key].read({CLAIMS[key].name: text.decode(errors="replace")})
    return claim is not None and not claim.mirrored and claim.node == local_node_name()
