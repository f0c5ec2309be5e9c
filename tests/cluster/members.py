"""A cluster of three and its virtual machines: what several tests do with them."""

from __future__ import annotations

import json
import time
from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any

from agent.core.process import run
from image.tryout.wait import wait_until
from tests.cluster.guests import Shell, blank_host, start_bridge, start_libvirt
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.node import Node
from tests.lab import writers

Members = tuple[Node, Node, Node]
DOMAIN = """<domain type='qemu'>
  <name>{name}</name>{uuid}
  <memory unit='MiB'>{mebibytes}</memory>
  <os><type arch='x86_64' machine='q35'>hvm</type>{boot}</os>
  <devices><emulator>/usr/bin/qemu-system-x86_64</emulator>{devices}</devices>
</domain>
"""
NAS = "/var/lib/slipway/storages/nas"
MOVED_SECONDS = 300.0
ENABLE_SECONDS = 600.0
CLOSE_KIT = """
import sys
sys.path.insert(0, "/usr/lib/slipway")
from agent.cluster import kit_closing
from agent.cluster.pacemaker.cib import Cib
kit_closing.SETTLE_SECONDS = 0
kit_closing.close_kit_when_due(sys.argv[1], Cib(), kit_closing.Pcsd())
"""


def three_members(lab: Laboratory) -> Members:
    """A cluster of three, all online."""
    first = lab.create(1)
    made = (first, lab.add(2, first), lab.add(3, first))
    wait_online(first, {node.name for node in made})
    return made


def three_hosts(lab: Laboratory) -> Members:
    """The same, with libvirt and a storage for disks; machines can move between them."""
    made = three_members(lab)
    start_hosts(made)
    return made


def blank_with_share(lab: Laboratory, number: int, nas: Path, *, guests: bool = False) -> Node:
    """Install a node whose shared storage `nas` is a folder of this host. guests: see Node."""
    node = lab.blank(number, guests=guests)
    (node.root / NAS.lstrip("/")).mkdir(parents=True)
    run(["mount", "--bind", nas, node.root / NAS.lstrip("/")])
    (node.root / "etc/slipway/storages").mkdir()
    declared = 'kind = "nfs"\nserver = "nas.example.org"\nexport = "/guests"\n'
    (node.root / "etc/slipway/storages/nas.toml").write_text(declared)
    return node


def boot_with_share(lab: Laboratory, number: int, nas: Path, *, guests: bool = False) -> Node:
    """The same, and boot it."""
    node = blank_with_share(lab, number, nas, guests=guests)
    node.boot()
    return node


def start_hosts(members: Iterable[Node]) -> None:
    """Start libvirt on members, so that machines can move between them."""
    for node in members:
        # All have the UUID of one mainboard, and libvirt migrates nothing to its own machine.
        settings = node.root / "etc/libvirt/libvirtd.conf"
        settings.write_text(settings.read_text() + 'host_uuid_source = "machine-id"\n')
        start_libvirt(node)


def domain(
    name: str, devices: str = "", *, boot: str = "", mebibytes: int = 64, uuid: str = ""
) -> str:
    """The definition of a machine that QEMU emulates. uuid: that of a machine to change."""
    element = f"\n  <uuid>{uuid}</uuid>" if uuid else ""
    return DOMAIN.format(name=name, uuid=element, mebibytes=mebibytes, boot=boot, devices=devices)


def define(node: Node, xml: str) -> None:
    """Define a machine, as a person does; nobody tells Slipway."""
    node.run(["virsh", "define", "/dev/stdin"], input=xml)


def running(node: Node) -> list[str]:
    """The machines and containers that run there."""
    return writers.running(Shell(node))


def wait_running(node: Node, *names: str) -> None:
    """Wait until these run there, and no others."""
    what = f"{' and '.join(names) or 'nothing'} to run there"
    wait_until(lambda: running(node) == sorted(names) or None, MOVED_SECONDS, what, where=node.name)


def read_json(node: Node, *argv: str) -> Any:
    """Run a command with --json, and parse its output."""
    return json.loads(node.run(["slipway", *argv, "--json"]).stdout)


def owner(node: Node, name: str) -> str:
    """The member that a guest belongs to."""
    rows = read_json(node, "guest", "list", "--cluster")["guests"]
    return next((row["node"] for row in rows if row["name"] == name), "")


def wait_for_owner(node: Node, name: str, wanted: str) -> None:
    what = f"{name} to belong to {wanted}"
    wait_until(lambda: owner(node, name) == wanted or None, MOVED_SECONDS, what, where=node.name)


def wait_for_ha(node: Node, name: str, place: str) -> None:
    """Wait until a guest under HA runs there, and nowhere else."""

    def there() -> bool | None:
        guests = read_json(node, "ha", "list")["guests"]
        row = next(each for each in guests if each["name"] == name)
        return (row["node"], row["state"]) == (place, "started") or None

    wait_until(there, MOVED_SECONDS, f"{name} to run on {place}", where=node.name)


def three_hosts_with_ha(lab: Laboratory, *, hurry: bool = False) -> Members:
    """A cluster from a kit, with fencing, whose members can run VMs and containers.

    hurry: close the kit at once, and not two minutes after the last node has arrived.
    """
    made = first, _, _ = tuple(blank_host(lab, number, stores_limits=True) for number in (1, 2, 3))
    for node in made:
        node.boot()
        start_bridge(node)
    lab.form(made, kit := lab.kit(lab.nodes, ha=True))
    start_hosts(made)
    for node in made if hurry else ():
        # If this fails, the controller closes the kit at its usual time.
        node.run(["python3", "-I", "-c", CLOSE_KIT, node.name], check=False)
    wait_until_kit_is_closed(made, kit)
    wait_online(first, {node.name for node in made})
    return made


def wait_until_idle(members: Iterable[Node], seconds: float = 1) -> None:
    """Wait until the members' services have had no child but the HTTP server for a while."""
    since = [time.monotonic()]
    script = "pgrep --count --parent $(systemctl show --value --property MainPID slipway-api)"
    script += " --cgroup /system.slice/slipway-api.service"

    def is_idle() -> bool | None:
        if any(int(node.run(["sh", "-c", script], check=False).stdout) > 1 for node in members):
            since[0] = time.monotonic()
        return time.monotonic() - since[0] >= seconds or None

    wait_until(is_idle, MOVED_SECONDS, "the members to be idle", where="cluster", interval=0.2)


@contextmanager
def paused(node: Node, reconciler: str) -> Iterator[None]:
    """Keep a reconciler from running, as if it hung, by holding its lock."""
    unit, lock = f"pause-{reconciler}", f"/run/slipway/reconcile/{reconciler}.lock"
    hold = ["flock", lock, "sh", "-c", "systemd-notify --ready && exec sleep infinity"]
    settings = ["--property=Type=notify", "--property=NotifyAccess=all", "--collect"]
    node.run(["systemd-run", f"--unit={unit}", *settings, *hold])
    try:
        yield
    finally:
        node.run(["systemctl", "stop", unit], check=False)
