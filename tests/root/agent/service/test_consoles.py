"""A console's bytes pass unchanged through real sockets, and only permitted callers get one."""

import json
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from functools import partial

import pytest

from agent.guests.consoles.devices import Console
from agent.guests.consoles.session import HEADER, INPUT, RESIZE, SIZE, run_session
from agent.runtime.dispatch import protocol
from agent.service.relay import relay_sockets
from tests.root.agent.service.clients import NOBODY, connect_as, read_audit_log

SHELL = {"kind": "container", "name": "web", "type": "shell"}


def frame(kind, payload):
    return HEADER.pack(kind, len(payload)) + payload


class RelayedSession:
    """A client, a relay as on the client's node, a session, and the guest's end of a console."""

    def __init__(self, stack):
        self.pool = stack.enter_context(ThreadPoolExecutor())
        pairs = [[stack.enter_context(x) for x in socket.socketpair()] for _ in range(3)]
        (self.client, near), (far, served), (device, self.guest) = pairs
        self.sizes = []
        for each in (self.client, self.guest):
            each.settimeout(120)
        # A serial port accepts only a part of a long input.
        console = Console(
            partial(device.recv, 4096),
            lambda data: device.send(data[:1000]),
            lambda *size: self.sizes.append(size),
        )
        self.relay = self.pool.submit(relay_sockets, near, far)
        self.relay.add_done_callback(lambda _: (near.close(), far.close()))
        self.session = self.pool.submit(run_session, served, console)
        stack.callback(self.guest.close)
        stack.callback(self.client.close)


@pytest.fixture
def relayed():
    with ExitStack() as stack:
        yield RelayedSession(stack)


def receive(connection, size=-1):
    with connection.makefile("rb") as stream:
        return stream.read(size)


def test_much_data_passes_in_both_directions_at_once(relayed):
    parts, output = [os.urandom(0xFFFF) for _ in range(32)], os.urandom(4 << 20)
    relayed.pool.submit(relayed.client.sendall, b"".join(frame(INPUT, x) for x in parts))
    relayed.pool.submit(relayed.guest.sendall, output)
    # The output is not read meanwhile, which must not block the input.
    assert receive(relayed.guest, 32 * 0xFFFF) == b"".join(parts)
    assert receive(relayed.client, len(output)) == output


def test_split_frames_are_joined_and_unknown_ones_ignored(relayed):
    ignored = frame(9, b"future") + frame(RESIZE, b"bad") + frame(INPUT, b"")
    for byte in ignored + frame(RESIZE, SIZE.pack(50, 300)) + frame(INPUT, b"\x1d\x01q"):
        relayed.client.sendall(bytes([byte]))
    assert receive(relayed.guest, 3) == b"\x1d\x01q"
    assert relayed.sizes == [(50, 300)]


def test_the_client_gets_the_last_output_of_a_console_that_ends(relayed):
    relayed.guest.sendall(b"logout")
    relayed.guest.close()
    assert receive(relayed.client) == b"logout"
    assert relayed.session.result(120) is None


def test_the_session_ends_with_its_client(relayed):
    relayed.client.close()
    assert relayed.session.result(120) is None


def request_console(request, *groups):
    """Return the error of a request, after which the service must close the connection."""
    body = json.dumps({"request": request})
    head = f"POST {protocol.CONSOLE_ROUTE} HTTP/1.1\r\nHost: x\r\nContent-Length: {len(body)}"
    with connect_as(NOBODY, *groups) as connection:
        connection.settimeout(120)
        connection.sendall(f"{head}\r\n\r\n{body}".encode())
        return json.loads(receive(connection).partition(b"\r\n\r\n")[2])["error"]


@pytest.mark.parametrize("groups", [(), ("slipway-viewers",), ("slipway-operators",)])
def test_a_console_needs_the_administrator_role(service, groups):
    assert request_console(SHELL, *groups)["code"] == "forbidden"
    audited = [who for _, who, what in read_audit_log() if "guest console" in what]
    assert audited == ["nobody"] * len(groups)


@pytest.mark.parametrize("change", [{"type": "spice"}, {"name": "../web"}, {"command": "id"}])
def test_an_invalid_request_gets_an_error(service, change):
    assert request_console(SHELL | change, "sudo")["code"] == "invalid"
