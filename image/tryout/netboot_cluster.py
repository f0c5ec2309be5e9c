"""`slipway try --nodes N --netboot`: install a cluster over the network from a short site file."""

from __future__ import annotations

import json
import shutil
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from functools import partial
from pathlib import Path
from string import Template
from typing import Any

from image.serve.out import OUT
from image.tryout import fleet
from image.tryout.accelerator import probe, slow_time
from image.tryout.cluster import SETTLED_LIMIT, complete, show
from image.tryout.dilation import DILATION
from image.tryout.install import INSTALLER_MILESTONES, LOGIN_LIMIT, SSH_PORT, follow
from image.tryout.machine import Machine
from image.tryout.netboot_server import (
    FAILED,
    HTTPS,
    NEWS_LIMIT,
    PASSWORD,
    PATIENCE,
    read_states,
    run_netboot_server,
)
from image.tryout.segment import BRIDGE, HOST, LEASES, NETWORK, segment
from image.tryout.single_node import measured_on
from image.tryout.spec import Disk, FirmwareName, MachineSpec, Nic, TapNetwork
from image.tryout.ssh import Ssh, make_key
from image.tryout.wait import until

SITE = Template(
    """\
server.address = "$host"
server.approve = "on-sight"
server.password-file = "password"
dhcp = { interface = "$bridge", mode = "full", network = "$network", range = $leases }
answer.global = { country = "at", keyboard = "de", timezone = "Europe/Vienna", \
mailto = "admin@example.org", fqdn = "node{{ counter('nodes') }}.example.org", \
root-password = "$password", root-ssh-keys = ["$key"] }
answer.network = { source = "from-answer", cidr = "$cidr", gateway = "$host", dns = "$host" }
answer.disk-setup = { filesystem = "ext4", disk-list = ["vda"] }
answer.cluster.ha = true
groups = [{ name = "rack", match.mac = "52:54:00:*", cluster = "lab", nodes = { $nodes } }]
"""
)
# The host number of the first node, which creates the cluster. The others follow in order.
FIRST = 11


def site(count: int, public_key: str) -> str:
    """Return the site file for `count` servers."""
    names = (fleet.node_name(number) for number in range(1, count + 1))
    nodes = (f'{name} = "{address(number)}"' for number, name in enumerate(names))
    return SITE.substitute(
        host=HOST,
        bridge=BRIDGE,
        network=NETWORK,
        leases=json.dumps(LEASES),
        key=public_key,
        password=PASSWORD,
        cidr=f"{{{{ address('{NETWORK}', {FIRST}) }}}}/24",
        nodes=", ".join(nodes),
    )


def address(number: int) -> str:
    """Return the IP address of node `number`, counted from 0."""
    return f"{HOST.rpartition('.')[0]}.{FIRST + number}"


def machines(count: int, firmware: FirmwareName) -> tuple[MachineSpec, ...]:
    """Return the specs of blank servers that boot from their only NIC."""
    return tuple(
        MachineSpec(
            f"machine{number}",
            firmware,
            disks=(Disk("vda", serial=f"LAB-{number}"),),
            nics=(Nic(f"52:54:00:00:00:{number:02x}", TapNetwork(f"tap{number}"), boot=True),),
            extra=("-smbios", f"type=1,serial=LAB-{number:04}", *fleet.WATCHDOG),
        )
        for number in range(1, count + 1)
    )


def wait_until_ready(machine: Machine) -> dict[str, float]:
    """Wait until a server is installed and has joined. Returns the seconds by milestone."""
    patience = PATIENCE * machine.spec.slowness
    installed = follow(machine.serial, INSTALLER_MILESTONES, FAILED, patience)
    return installed | follow(machine.serial, fleet.MEMBER_MILESTONES, fleet.FAILED, patience)


def wait_until_complete(node: Ssh, count: int) -> dict[str, Any]:
    """Wait until the node reports HA and `count` online members. Raises LabTimeout."""
    node.wait_until_up(LOGIN_LIMIT)

    def attempt() -> dict[str, Any] | None:
        state = fleet.cluster_state(node)
        return state if state and complete(count)(state) else None

    limit, interval = (int(node.patience * x) for x in (SETTLED_LIMIT, fleet.LOOK_INTERVAL))
    return until(attempt, limit, "all members, and HA", where=node.host, interval=interval)


@contextmanager
def netboot_cluster(count: int, firmware: FirmwareName, folder: Path) -> Iterator[dict[str, Any]]:
    """Install `count` VMs over the network, and yield a report once they form an HA cluster.

    The cluster and the netboot server run for the duration of the block, which executes inside
    their network namespace.
    """
    shutil.rmtree(folder, ignore_errors=True)
    key = make_key(folder / "key")
    accelerator = probe(OUT / "netboot/live/vmlinuz")
    text = site(count, key.public)
    print(f"netboot: {firmware}, {count} servers, {accelerator.name}\n\n{text}", flush=True)
    dilation = slow_time(accelerator, DILATION)
    specs = [replace(spec, dilation=dilation) for spec in machines(count, firmware)]
    networks = (nic.network for spec in specs for nic in spec.nics)
    with ExitStack() as stack:
        stack.enter_context(segment([x.tap for x in networks if isinstance(x, TapNetwork)]))
        stack.enter_context(run_netboot_server(folder / "server", text))
        running = [
            stack.enter_context(
                Machine(
                    spec,
                    folder / "disks" / spec.name,
                    folder / spec.name,
                    accelerator,
                    on_line=partial(show, spec.name),
                )
            )
            for spec in specs
        ]
        seconds = {machine.spec.name: wait_until_ready(machine) for machine in running}
        until(
            lambda: read_states() == ["ready"] * count or None,
            NEWS_LIMIT * specs[0].slowness,
            "every node to report that it is ready",
            where=HTTPS,
            interval=2,
        )
        first = Ssh(SSH_PORT, key, address(0), patience=specs[0].slowness)
        state = wait_until_complete(first, count)
        print(first.output("slipway", "cluster", "status"))
        yield {
            "firmware": firmware,
            "machine": measured_on(accelerator),
            "dilation": specs[0].slowness,
            "memory_mib": specs[0].memory_mib,
            "seconds": seconds,
            "cluster": state,
        }
    shutil.rmtree(folder / "disks")


def tryout_netboot(count: int, firmware: FirmwareName, *, folder: Path) -> None:
    """Install a cluster over the network, and write the timings to `folder`/report.json."""
    with netboot_cluster(count, firmware, folder) as report:
        (folder / "report.json").write_text(json.dumps(report, indent=2) + "\n")
    print(f"The report is in {folder / 'report.json'}.")
