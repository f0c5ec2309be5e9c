"""dnsmasq as the server starts it, in a network namespace of its own: real DHCP and TFTP."""

from __future__ import annotations

import os
import signal
import subprocess
import time
from collections.abc import Iterator
from contextlib import contextmanager
from ipaddress import IPv4Address, IPv4Network
from pathlib import Path

import pytest

from agent.core.process import run
from image.serve import daemons
from image.serve.site import Dhcp
from tests.serve import firmware
from tests.serve.process import free_ports, make_site, site_text, start, stop
from tests.serve.wire import LIMIT, SERVER, Wire, enter, network_of, wire
from tests.unit.agent.own_node import own_network

__all__ = ["wire"]

NETWORK = "192.0.2.0/24"
PROXY = Dhcp(interface="machines", network=IPv4Network(NETWORK))
FULL = Dhcp(
    interface="machines",
    mode="full",
    network=IPv4Network(NETWORK),
    range=(IPv4Address("192.0.2.100"), IPv4Address("192.0.2.200")),
    router=IPv4Address("192.0.2.254"),
    dns=(IPv4Address("192.0.2.53"),),
)


@pytest.mark.parametrize("dhcp", [PROXY, FULL, FULL.model_copy(update={"router": None})])
def test_dnsmasq_takes_the_configuration(dhcp: Dhcp, tmp_path: Path) -> None:
    path = tmp_path / "dnsmasq.conf"
    path.write_text(
        daemons.dnsmasq_configuration(
            dhcp, SERVER, f"http://{SERVER}", tmp_path, tmp_path / "leases"
        )
    )
    said = run(["dnsmasq", f"--conf-file={path}", "--test"])
    assert "syntax check OK" in said.stderr


def others_in(holder: int) -> list[str]:
    """The processes in the holder's namespace, without the holder."""
    found = []
    for path in Path("/proc").glob("[0-9]*"):
        try:
            if network_of(path.name) == network_of(holder) and path.name != str(holder):
                found.append((path / "cmdline").read_text())
        except OSError:
            continue
    return found


@pytest.mark.parametrize("mode", ["full", "proxy"])
def test_exchange(wire: Wire, tmp_path: Path, mode: str) -> None:
    """Every kind of firmware is told where to start from; TFTP has what it is told."""
    http, https = free_ports(2)
    make_site(tmp_path, site_text(http, https).replace("127.0.0.1", SERVER) + table(mode))
    process = start(tmp_path, enter(wire.server))
    try:
        wait_for(tmp_path / "server.log", "DHCP", process)
        with inside(wire.machine):
            told = {kind: offer(kind) for kind in firmware.ARCHITECTURE}
            loader, menu = map(firmware.tftp, ("undionly.kpxe", "grub/grub.cfg"))
        address = f"http://{SERVER}:{http}"
        assert told["bios"]["file"] == "undionly.kpxe"
        assert told["uefi"]["file"] == "shimx64.efi"
        assert told["ipxe"]["file"] == f"{address}/boot/ipxe"
        assert told["bios"]["next"] == SERVER
        leased = told["bios"]["address"] != "0.0.0.0"
        assert leased == (mode == "full")
        assert told["uefi-http"]["file"] == f"{address}/netboot/shimx64.efi"
        assert told["uefi-http"]["vendor"] == "HTTPClient"
        assert loader == bytes(1000)
        assert address.removeprefix("http://") in menu.decode()
    finally:
        stop(process, signal.SIGKILL)
    # Its life is tied to the server's, which had no chance to end it.
    end = time.monotonic() + LIMIT
    while left := others_in(wire.server):
        assert time.monotonic() < end, f"still there: {left}"
        time.sleep(0.1)


def table(mode: str) -> str:
    text = f'[dhcp]\ninterface = "machines"\nnetwork = "{NETWORK}"\nmode = "{mode}"\n'
    return text + ('range = ["192.0.2.100", "192.0.2.200"]\n' if mode == "full" else "")


def offer(kind: str) -> dict[str, str]:
    """What a machine with this firmware is offered. UEFI asks on where that names no file."""
    told = firmware.offer(kind)
    return told if told["file"] else firmware.boot_server(kind)


@contextmanager
def inside(holder: int) -> Iterator[None]:
    """This thread has the holder's network."""
    with own_network(), open(f"/proc/{holder}/ns/net", "rb") as network:
        os.setns(network, os.CLONE_NEWNET)
        yield


def wait_for(path: Path, words: str, process: subprocess.Popen[bytes]) -> None:
    end = time.monotonic() + LIMIT
    while words not in path.read_text():
        assert process.poll() is None, path.read_text()
        assert time.monotonic() < end, f"no {words!r} in the log:\n{path.read_text()}"
        time.sleep(0.1)
