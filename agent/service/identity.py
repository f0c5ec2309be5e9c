"""Identifies the caller of the node's service."""

from __future__ import annotations

import ctypes
import os
import socket
import struct
from dataclasses import dataclass, replace

from agent.access.identity import identify_user
from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Caller, Role, find_user_name
from agent.core.errors import ErrorCode, SlipwayError

# Python does not name this option; see socket(7).
SO_PEERGROUPS = 59


@dataclass(frozen=True)
class LocalPeer:
    """The credentials that a process had when it connected to the Unix socket."""

    uid: int
    groups: frozenset[int]


@dataclass(frozen=True)
class MemberPeer:
    """The node name in a verified client certificate."""

    node: str


def read_local_peer(connection: socket.socket) -> LocalPeer:
    """Ask the kernel for the credentials of a Unix socket's peer."""
    credentials = connection.getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
    _, uid, gid = struct.unpack("iII", credentials)
    return LocalPeer(uid, frozenset((gid, *_read_peer_groups(connection))))


def _read_peer_groups(connection: socket.socket) -> list[int]:
    """Call the C library, because Python reads at most 256 groups and directories have more."""
    groups = (ctypes.c_uint32 * os.sysconf("SC_NGROUPS_MAX"))()
    size = ctypes.c_uint32(ctypes.sizeof(groups))
    arguments = (connection.fileno(), socket.SOL_SOCKET, SO_PEERGROUPS, groups, ctypes.byref(size))
    return [] if ctypes.CDLL(None).getsockopt(*arguments) else groups[: size.value // 4]


def is_member(peer: LocalPeer | MemberPeer | None) -> bool:
    """Return whether a peer has the key of one of the cluster's members. Raises SlipwayError."""
    return isinstance(peer, MemberPeer) and peer.node in corosync_conf.list_node_names()


def identify_caller(peer: LocalPeer | MemberPeer, forwarded: Caller | None) -> Caller:
    """Return the caller. Only members may forward an identity. Raises SlipwayError."""
    if isinstance(peer, LocalPeer):
        return identify_user(find_user_name(peer.uid), peer.uid, peer.groups)
    if not forwarded or not is_member(peer):
        raise SlipwayError(
            "only a member of the cluster may forward a request, and it must name the caller",
            code=ErrorCode.FORBIDDEN,
        )
    return replace(forwarded, role=min(forwarded.role, Role.ADMINISTRATOR), origin=peer.node)
