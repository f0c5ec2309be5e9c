"""Receives bundles of firmware state from another member, in a worker process."""

from __future__ import annotations

import socket

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.failure import Failure
from agent.ownership.firmware_transfer import BundleOffer, store_received_bundle
from agent.runtime.dispatch.protocol import Call, Reply
from agent.service.identity import LocalPeer, MemberPeer, is_member
from agent.service.streams import HEAD
from agent.service.worker import send_unless_gone


def serve_firmware(call: Call, peer: LocalPeer | MemberPeer, client: socket.socket) -> None:
    """Send the HTTP response: a Reply that accepts the offer, and then one with the outcome."""
    send_unless_gone(client, HEAD)
    try:
        if not is_member(peer):
            raise SlipwayError(
                "only the members of the cluster may send firmware state", code=ErrorCode.FORBIDDEN
            )
        offer = BundleOffer(**call.request)
        client.sendall(Reply(result=None).encode())
        _receive(offer, client)
        outcome = Reply(result=None)
    except Exception as error:
        outcome = Reply(error=Failure.from_exception(error))
    send_unless_gone(client, outcome.encode())


def _receive(offer: BundleOffer, client: socket.socket) -> None:
    """A bundle that cannot be stored does not hold back those of other VMs."""
    errors = []
    with client.makefile("rb") as stream:
        for name, size in offer.sizes.items():
            if len(content := stream.read(size)) < size:
                raise SlipwayError("the transfer of firmware state was interrupted")
            try:
                store_received_bundle(name, content)
            except (SlipwayError, OSError) as error:
                errors.append(error)
    if errors:
        raise errors[0]
