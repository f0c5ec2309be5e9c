"""Ask the kit's other addresses whether its cluster exists already, and admits this node.

The node cannot verify who responds, because a kit holds no CA. The request therefore contains no
secret, and a response can only keep the node from proceeding.
"""

from __future__ import annotations

import http.client
import socket
from collections.abc import Sequence
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from http import HTTPStatus
from typing import Literal

from agent.cluster.enrolment_protocol import KIT_PATH, KitInquiry
from agent.core import ports
from agent.core.tls_client import create_client_context

CONNECT_SECONDS = 2.0
ANSWER_SECONDS = 120.0

Verdict = Literal["no cluster", "admitted", "refused", "undecided"]


def inquire(addresses: Sequence[str], inquiry: KitInquiry, port: int = ports.ENROLMENT) -> Verdict:
    """Ask the members in turn, until one refuses the node or a signer has handled its request.

    "undecided" means that the cluster may exist, but no member can tell now.
    """
    with ThreadPoolExecutor(len(addresses) + 1) as pool:
        listening = list(pool.map(lambda address: _is_listening(address, port), addresses))
    seen = set()
    for address in (address for address, is_up in zip(addresses, listening, strict=True) if is_up):
        status = _ask(address, port, inquiry)
        if status in (HTTPStatus.OK, HTTPStatus.CONFLICT):
            return "admitted" if status == HTTPStatus.OK else "refused"
        seen.add(status)
    if HTTPStatus.MISDIRECTED_REQUEST in seen:
        return "admitted"
    # Status 404 comes from members of another cluster, which may be about to be reinstalled.
    return "undecided" if seen - {HTTPStatus.NOT_FOUND} else "no cluster"


def _is_listening(address: str, port: int) -> bool:
    try:
        socket.create_connection((address, port), CONNECT_SECONDS).close()
    except OSError:
        return False
    return True


def _ask(address: str, port: int, inquiry: KitInquiry) -> int:
    context = create_client_context(unverified=True)
    connection = http.client.HTTPSConnection(address, port, context=context, timeout=ANSWER_SECONDS)
    try:
        with closing(connection):
            headers = {"Content-Type": "application/json", "Connection": "close"}
            connection.request("POST", KIT_PATH, inquiry.model_dump_json(), headers)
            return connection.getresponse().status
    except (OSError, http.client.HTTPException):
        return HTTPStatus.SERVICE_UNAVAILABLE
