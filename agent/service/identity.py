"""Identifies the caller of the node's service, and determines the caller's role."""

from __future__ import annotations

import ctypes
import grp
import os
import re
import socket
import struct
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, replace
from pathlib import Path

from agent.cluster.pacemaker import corosync_conf
from agent.core.caller import Caller, Role, find_user_name
from agent.core.errors import ErrorCode, SlipwayError

# Members of the group libvirt control all VMs anyway.
GROUP_ROLES = {
    "slipway-viewers": Role.VIEWER,
    "slipway-operators": Role.OPERATOR,
    "libvirt": Role.OPERATOR,
    "sudo": Role.ADMINISTRATOR,
}
# The installer records the roles of the directory's groups as sudo rules.
DIRECTORY_RULES = Path("/etc/sudoers.d/slipway-directory")
RULE_ROLES = {
    "ALL=(root) NOPASSWD: SLIPWAY_LOOK": Role.VIEWER,
    "ALL=(root) NOPASSWD: SLIPWAY_LOOK, SLIPWAY_OPERATE": Role.OPERATOR,
    "ALL=(ALL:ALL) ALL": Role.ADMINISTRATOR,
}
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


def identify_caller(peer: LocalPeer | MemberPeer, forwarded: Caller | None) -> Caller:
    """Return the caller. Only members may forward an identity. Raises SlipwayError."""
    if isinstance(peer, LocalPeer):
        return Caller(find_user_name(peer.uid), _find_role(peer))
    conf = corosync_conf.read_corosync_conf()
    if not conf or not forwarded or peer.node not in {member.name for member in conf.nodes}:
        raise SlipwayError(
            "only a member of the cluster may forward a request, and it must name the caller",
            code=ErrorCode.FORBIDDEN,
        )
    return replace(forwarded, role=min(forwarded.role, Role.ADMINISTRATOR), origin=peer.node)


def _find_role(peer: LocalPeer) -> Role:
    if peer.uid == 0:
        return Role.ADMINISTRATOR
    roles = [Role.ANYONE]
    for group, role in (*GROUP_ROLES.items(), *_read_directory_roles()):
        with suppress(KeyError):
            if grp.getgrnam(group).gr_gid in peer.groups:
                roles.append(role)
    return max(roles)


def _read_directory_roles() -> Iterator[tuple[str, Role]]:
    with suppress(FileNotFoundError):
        for line in DIRECTORY_RULES.read_text().splitlines():
            rule = re.fullmatch(r'"%([^"]+)" (.+)', " ".join(line.split()))
            if rule and rule[2] in RULE_ROLES:
                yield rule[1], RULE_ROLES[rule[2]]
