"""Sends a status report from a worker process."""

from __future__ import annotations

import socket
from collections.abc import Callable
from http import HTTPStatus

from agent.service.identity import LocalPeer, MemberPeer, is_member
from agent.service.streams import format_head
from agent.service.worker import send_unless_gone


def serve_report(
    read: Callable[[], bytes], peer: LocalPeer | MemberPeer | None, client: socket.socket
) -> None:
    """Send the HTTP response. Reports are not filtered, so only root and members get them.

    A connection without a peer is from the previous release's tunnel, which admits only members.
    """
    is_root = isinstance(peer, LocalPeer) and peer.uid == 0
    if not (is_root or peer is None or is_member(peer)):
        send_unless_gone(client, format_head(HTTPStatus.FORBIDDEN))
        return
    document = read()
    head = format_head(HTTPStatus.OK, len(document), "Content-Type: application/json")
    send_unless_gone(client, head + document)
