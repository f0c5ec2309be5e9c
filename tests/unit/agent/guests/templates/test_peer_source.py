"""Other members of the cluster as sources."""

from __future__ import annotations

import select
import socket
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.cluster.pacemaker.corosync_conf import CorosyncConf, CorosyncNode, LinkAddress
from agent.cluster.previous_release import channels
from agent.cluster.previous_release.template_server import serve_until_idle
from agent.guests.templates.catalogue import TemplateError
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.peer_source import list_peer_sources
from agent.guests.templates.store import TemplateStore
from agent.node.config import TemplateSource
from agent.runtime.dispatch import member_downloads
from tests.unit.agent.guests.templates.conftest import QUICK, Offer

NAME = "debian/13/amd64"


def node(name: str, address: str) -> CorosyncNode:
    return CorosyncNode(name=name, nodeid=1, addrs=(LinkAddress(addr=address, link=0),))


def test_every_other_member() -> None:
    nodes = (node("a", "192.0.2.1"), node("b", "192.0.2.2"), node("c", "2001:db8::3"))
    cluster = CorosyncConf(cluster_name="lab", nodes=nodes)
    sources = list_peer_sources(lambda: cluster, "a")
    assert [source.url for source in sources] == ["member://b", "member://c"]
    assert list_peer_sources(lambda: None, "a") == ()


@contextmanager
def serve_on_demand(folder):
    """Start the server for each waiting connection, as its socket unit does. Yields its URL."""
    stop = threading.Event()

    def activate():
        while not stop.is_set():
            if select.select([listener], [], [], 0.01)[0]:
                serve_until_idle(listener, folder, 0.01)

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        pool.submit(activate)
        try:
            yield f"http://127.0.0.1:{listener.getsockname()[1]}"
        finally:
            stop.set()


def connect_without_the_route(_node):
    ours, theirs = socket.socketpair()

    def answer():
        with theirs:
            theirs.recv(4096)
            theirs.sendall(b"HTTP/1.1 404 Not Found\r\nContent-Length: 9\r\n\r\nNot Found")

    threading.Thread(target=answer).start()
    return ours


def test_a_member_of_the_previous_release_is_asked_at_its_port(
    tmp_path: Path, fetcher: TemplateFetcher, offer: Offer, monkeypatch
) -> None:
    content = offer(NAME, b"")
    fetcher.fetch(NAME)
    with serve_on_demand(fetcher.store.folder) as url:
        monkeypatch.setattr(channels, "format_template_url", lambda _, path: f"{url}/{path}")
        monkeypatch.setattr(member_downloads, "find_member", {"peer": node("peer", "::1")}.get)
        monkeypatch.setattr(member_downloads, "connect_promptly", connect_without_the_route)
        off, peer = (
            TemplateSource(name=x, kind="member", url=f"member://{x}") for x in ("off", "peer")
        )
        unaware = TemplateFetcher(TemplateStore(tmp_path / "other"), [peer])
        with pytest.raises(TemplateError, match="404"):
            unaware.fetch(NAME)
        monkeypatch.setattr(channels, "is_served", lambda: True)
        other = TemplateFetcher(TemplateStore(tmp_path / "other"), [off, peer], patience=QUICK)
        assert other.fetch(NAME).path.read_bytes() == content


def test_the_server_stops_only_after_its_last_transfer(tmp_path):
    (tmp_path / "file").write_text("content")
    with (
        socket.create_server(("127.0.0.1", 0)) as listener,
        socket.create_connection(listener.getsockname(), timeout=60) as client,
    ):
        server = threading.Thread(target=serve_until_idle, args=(listener, tmp_path, 0.01))
        server.start()
        server.join(0.3)
        assert server.is_alive()
        client.sendall(b"GET /file HTTP/1.0\r\n\r\n")
        assert client.makefile().read().endswith("content")
        server.join(60)
        assert not server.is_alive()
