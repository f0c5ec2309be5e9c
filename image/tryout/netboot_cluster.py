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

from image.serve.paths import OUT
from image.tryout import fleet
from image.tryout.accelerator import create_slowed_vm_clock, detect_accelerator
from image.tryout.cluster import SETTLE_TIMEOUT, make_cluster_ready_predicate, print_console_line
from image.tryout.dilation import DILATION_FACTOR
from image.tryout.install import INSTALLER_MILESTONES, LOGIN_TIMEOUT, SSH_PORT, wait_for_milestones
from image.tryout.machine import QemuVm
from image.tryout.netboot_server import (
    FAILURE_PATTERN,
    PASSWORD,
    REPORT_TIMEOUT,
    SERVER_URL,
    TIMEOUT_FACTOR,
    read_machine_install_states,
    run_netboot_server,
)
from image.tryout.segment import BRIDGE, HOST_ADDRESS, LEASES, NETWORK, enter_test_network_namespace
from image.tryout.single_node import describe_host
from image.tryout.spec import DiskSpec, FirmwareName, NicSpec, TapNetwork, VmSpec
from image.tryout.ssh import SshLogin, ensure_key_pair
from image.tryout.wait import wait_until

SITE_TEMPLATE = Template(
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
# The host number of the first node. The others follow in order.
FIRST_HOST_NUMBER = 11


def make_site_file(count: int, public_key: str) -> str:
    """Return the site file for `count` servers."""
    names = (fleet.node_name(number) for number in range(1, count + 1))
    nodes = (f'{name} = "{make_node_address(number)}"' for number, name in enumerate(names))
    return SITE_TEMPLATE.substitute(
        host=HOST_ADDRESS,
        bridge=BRIDGE,
        network=NETWORK,
        leases=json.dumps(LEASES),
        key=public_key,
        password=PASSWORD,
        cidr=f"{{{{ address('{NETWORK}', {FIRST_HOST_NUMBER}) }}}}/24",
        nodes=", ".join(nodes),
    )


def make_node_address(number: int) -> str:
    """Return the IP address of node `number`, counted from 0."""
    return f"{HOST_ADDRESS.rpartition('.')[0]}.{FIRST_HOST_NUMBER + number}"


def make_serial(number: int) -> str:
    """Return the serial number of server `number`, counted from 1."""
    return f"LAB-{number:04}"


def make_netboot_specs(count: int, firmware: FirmwareName) -> tuple[VmSpec, ...]:
    """Return the specs of blank servers that boot from their only NIC."""
    return tuple(
        VmSpec(
            f"machine{number}",
            firmware,
            disks=(DiskSpec("vda", serial=f"LAB-{number}"),),
            nics=(NicSpec(f"52:54:00:00:00:{number:02x}", TapNetwork(f"tap{number}"), boot=True),),
            extra=("-smbios", f"type=1,serial={make_serial(number)}", *fleet.WATCHDOG),
        )
        for number in range(1, count + 1)
    )


def wait_until_ready(machine: QemuVm) -> dict[str, float]:
    """Wait until a server is installed and is a member. Returns the seconds by milestone."""
    patience = TIMEOUT_FACTOR * machine.spec.slowness
    installed = wait_for_milestones(machine.serial, INSTALLER_MILESTONES, FAILURE_PATTERN, patience)
    return installed | wait_for_milestones(
        machine.serial, fleet.MEMBER_MILESTONES, fleet.FAILURE_PATTERN, patience
    )


def wait_for_ha_and_all_members(node: SshLogin, count: int) -> dict[str, Any]:
    """Wait until the node reports HA and `count` online members. Raises EmulationTimeoutError."""
    node.wait_until_up(LOGIN_TIMEOUT)

    def attempt() -> dict[str, Any] | None:
        state = fleet.read_cluster_status(node)
        return state if state and make_cluster_ready_predicate(count)(state) else None

    limit, interval = (int(node.patience * x) for x in (SETTLE_TIMEOUT, fleet.POLL_INTERVAL))
    return wait_until(attempt, limit, "all members, and HA", where=node.host, interval=interval)


@contextmanager
def run_netboot_cluster(
    count: int, firmware: FirmwareName, folder: Path
) -> Iterator[dict[str, Any]]:
    """Install `count` VMs over the network, and yield a report once they form an HA cluster.

    The cluster and the netboot server run for the duration of the block, which executes inside
    their network namespace.
    """
    shutil.rmtree(folder, ignore_errors=True)
    key = ensure_key_pair(folder / "key")
    accelerator = detect_accelerator(OUT / "netboot/live/vmlinuz")
    text = make_site_file(count, key.public)
    print(f"netboot: {firmware}, {count} servers, {accelerator.name}\n\n{text}", flush=True)
    dilation = create_slowed_vm_clock(accelerator, DILATION_FACTOR)
    specs = [replace(spec, dilation=dilation) for spec in make_netboot_specs(count, firmware)]
    networks = (nic.network for spec in specs for nic in spec.nics)
    with ExitStack() as stack:
        stack.enter_context(
            enter_test_network_namespace([x.tap for x in networks if isinstance(x, TapNetwork)])
        )
        stack.enter_context(run_netboot_server(folder / "server", text))
        running = [
            stack.enter_context(
                QemuVm(
                    spec,
                    folder / "disks" / spec.name,
                    folder / spec.name,
                    accelerator,
                    on_line=partial(print_console_line, spec.name),
                )
            )
            for spec in specs
        ]
        seconds = {machine.spec.name: wait_until_ready(machine) for machine in running}
        wait_until(
            lambda: read_machine_install_states() == ["ready"] * count or None,
            REPORT_TIMEOUT * specs[0].slowness,
            "every node to report that it is ready",
            where=SERVER_URL,
            interval=2,
        )
        first = SshLogin(SSH_PORT, key, make_node_address(0), patience=specs[0].slowness)
        state = wait_for_ha_and_all_members(first, count)
        print(first.output("slipway", "cluster", "status"))
        yield {
            "firmware": firmware,
            "machine": describe_host(accelerator),
            "dilation": specs[0].slowness,
            "memory_mib": specs[0].memory_mib,
            "seconds": seconds,
            "cluster": state,
        }
    shutil.rmtree(folder / "disks")


def try_netboot_cluster(count: int, firmware: FirmwareName, *, folder: Path) -> None:
    """Install a cluster over the network, and write the timings to `folder`/report.json."""
    with run_netboot_cluster(count, firmware, folder) as report:
        (folder / "report.json").write_text(json.dumps(report, indent=2) + "\n")
    print(f"The report is in {folder / 'report.json'}.")
