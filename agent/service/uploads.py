"""Receives the data of an upload in a worker process, or relays it to the storage's node."""

from __future__ import annotations

import socket
from contextlib import suppress

from agent.cluster.names import local_node_name
from agent.core.errors import SlipwayError
from agent.core.failure import Failure
from agent.core.progress import Message
from agent.guests.images import staging
from agent.guests.images.uploads import StreamRequest, write_upload
from agent.runtime.dispatch import protocol, router
from agent.runtime.dispatch.protocol import Call, Reply
from agent.service.identity import LocalPeer, MemberPeer, identify_caller
from agent.service.relay import relay_sockets
from agent.service.streams import HEAD, forward_call
from agent.service.worker import send_unless_gone

# The client is told about each part of this size, and so knows how much it may send ahead.
PART_BYTES = 1 << 20
# After an error, a client that has sent ahead gets this long to read the reason.
LINGER_SECONDS = 2


def serve_upload(call: Call, peer: LocalPeer | MemberPeer, client: socket.socket) -> None:
    """Send the HTTP response: a Reply with the progress before each part, and then the outcome."""
    head = HEAD
    try:
        caller = identify_caller(peer, call.caller)
        router.authorize(write_upload, caller)
        request = StreamRequest(**call.request)
        if isinstance(peer, LocalPeer) and call.node not in ("", local_node_name()):
            with router.connect_to_node(call.node) as member:
                forward_call(protocol.UPLOAD_ROUTE, request, caller, member)
                relay_sockets(client, member)
            return
        send_unless_gone(client, head)
        head = b""
        _receive(request, client)
        outcome = Reply(result=None)
    except Exception as error:
        outcome = Reply(error=Failure.from_exception(error))
    send_unless_gone(client, head + outcome.encode())
    if outcome.error and not head:
        _discard_input(client)


def _discard_input(client: socket.socket) -> None:
    """A relay ends at its first failed write, even if the reply is still on its way."""
    client.settimeout(LINGER_SECONDS)
    with suppress(OSError):
        while client.recv(PART_BYTES):
            pass


def _receive(request: StreamRequest, client: socket.socket) -> None:
    total = request.size_bytes
    for offset in range(0, total, PART_BYTES):
        client.sendall(Reply(message=Message("progress", "Uploading", offset, total)).encode())
        size = min(PART_BYTES, total - offset)
        if len(data := client.recv(size, socket.MSG_WAITALL)) < size:
            raise SlipwayError("the upload was interrupted")
        staging.append_data(request.partial, offset, data)
