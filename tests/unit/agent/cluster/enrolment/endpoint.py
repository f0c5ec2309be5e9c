"""The real endpoint on a loopback port, with a `member` behind it that the test writes."""

from __future__ import annotations

import asyncio
import datetime
import socket
import threading
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.cluster.enrolment import server
from agent.cluster.enrolment.application import RATE, EnrolmentEndpoint
from agent.cluster.enrolment_protocol import EnrolmentMessage, EnrolmentResponse
from agent.cluster.trust import authority, identity
from agent.cluster.trust.authority import CertificateAuthority
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.rate_limit import RateLimit

# Only a failure takes so long.
LIMIT = 300.0
Ask = Callable[[EnrolmentMessage], Awaitable[EnrolmentResponse]]


@dataclass
class Running:
    """authority: of the cluster; folder: of a node that may join; address: HOST:PORT."""

    authority: CertificateAuthority
    folder: ClusterStateDir
    address: str
    limit: RateLimit
    served_by: server.EnrolmentServer
    thread: threading.Thread


@contextmanager
def running(
    folder: Path,
    ask: Ask,
    *,
    host: str = "127.0.0.1",
    now: datetime.datetime | None = None,
    limit: RateLimit | None = None,
    other: CertificateAuthority | None = None,
) -> Iterator[Running]:
    """now: when its certificate was made; other: the authority it shows instead of its own."""
    made_at = now or datetime.datetime.now(datetime.UTC)
    own = CertificateAuthority.create("lab", made_at)
    files = ClusterStateDir(folder / "member")
    key = identity.ensure_node_key(files)
    node = own.sign(key.public_key(), "node1", [host], made_at)
    shown = own.sign_server(key.public_key(), node)
    files.write(files.serving, authority.to_pem(shown) + authority.key_pem(key))
    files.write(files.authority, authority.to_pem(own.certificate))
    files.write(files.revoked, "")
    limits = RateLimit(*RATE) if limit is None else limit
    endpoint = EnrolmentEndpoint(authority.to_pem((other or own).certificate), ask, limits)
    context = server.tls_context(files.serving, files.serving, files.authority, files.revoked)
    # Like systemd's socket, it serves both IP versions.
    address = host if ":" in host else f"::ffff:{host}"
    listening = socket.create_server((address, 0), family=socket.AF_INET6, dualstack_ipv6=True)
    made = server.make_server(endpoint.application(), context)
    made.idle_seconds = float("inf")
    thread = threading.Thread(target=made.run, args=([listening],))
    thread.start()
    try:
        port = listening.getsockname()[1]
        place = f"[{host}]:{port}" if ":" in host else f"{host}:{port}"
        yield Running(own, ClusterStateDir(folder / "joiner"), place, limits, made, thread)
    finally:
        made.should_exit = True
        thread.join(LIMIT)
        listening.close()


async def no_answer(_message: EnrolmentMessage) -> EnrolmentResponse:
    """A member that must not be asked."""
    await asyncio.sleep(0)
    raise AssertionError("the member was asked")
