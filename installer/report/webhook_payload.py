"""The webhook payload that describes a newly installed node.

The fields match version 1.2 of the Proxmox installer's post-installation webhook, so its receivers
can read them. Boolean fields are present only when they are true.
"""

from __future__ import annotations

import os
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.network.node.planning.hardware import NetworkInterface
from agent.network.node.planning.model import NetworkPlan
from agent.network.node.planning.planner import plan_network
from installer.answers.disks import DiskSetup
from installer.answers.host_identity import build_answer_request_body
from installer.answers.schema import Answer
from installer.inventory.model import Disk, Inventory
from installer.inventory.platform_info import LSCPU_COMMAND, parse_lscpu_fields
from installer.plan.model import InstallationPlan

SCHEMA_VERSION = "1.2"
SSH_KEY_TYPES = ("ecdsa", "ed25519", "rsa")

Document = dict[str, object]


@dataclass(frozen=True)
class NodeIdentity:
    """The identifiers that are unique to a node.

    Attributes:
        ssh_host_keys: The public host keys by type, such as "ed25519".
        sealed_recovery_key: The recovery key, encrypted for the administrator's certificate.
    """

    machine_id: str
    ssh_host_keys: Mapping[str, str]
    sealed_recovery_key: str = ""


@dataclass(frozen=True)
class LiveSystemInfo:
    """Facts about the live system, which has the same kernel and packages as the node.

    Attributes:
        cpuinfo: The output of LSCPU.
    """

    debian_version: str
    kernel: os.uname_result
    cpuinfo: str


def read_live_system_info() -> LiveSystemInfo:
    """Read the live system's versions and CPU information. Raises OSError, CommandFailed."""
    return LiveSystemInfo(
        Path("/etc/debian_version").read_text().strip(),
        os.uname(),
        run(LSCPU_COMMAND).stdout,
    )


def build_node_payload(
    answer: Answer,
    inventory: Inventory,
    plan: InstallationPlan,
    node: NodeIdentity,
    system: LiveSystemInfo,
) -> Document:
    """Return the payload for this node, without a token. Sizes are in bytes."""
    machine = build_answer_request_body(inventory)
    network = plan_network(answer.network, answer.global_.fqdn, inventory)
    system_disks = {disk.path for disk in plan.disks if disk.use == "system"}
    return {
        "$schema": {"version": SCHEMA_VERSION},
        "debian-version": system.debian_version,
        "product": {"fullname": "Slipway", "short": "slipway", "version": __version__},
        "iso": machine["iso"],
        "kernel-version": {
            name: getattr(system.kernel, name)
            for name in ("sysname", "release", "version", "machine")
        },
        "boot-info": {
            "mode": "efi" if inventory.firmware.mode == "uefi" else "bios",
            **_only_true(secureboot=bool(inventory.firmware.secure_boot)),
        },
        "cpu-info": parse_cpu_info(system.cpuinfo) | {"hvm": inventory.cpu_virtualization},
        "dmi": machine["dmi"],
        "filesystem": format_root_filesystem(answer.disk_setup),
        "fqdn": plan.fqdn,
        "machine-id": node.machine_id,
        "disks": [_disk(disk, system_disks) for disk in inventory.disks],
        "network-interfaces": [_interface(nic, network) for nic in inventory.interfaces],
        "ssh-public-host-keys": {name: node.ssh_host_keys.get(name, "") for name in SSH_KEY_TYPES},
        "reboot-mode": plan.reboot,
        **({"sealed-recovery-key": node.sealed_recovery_key} if node.sealed_recovery_key else {}),
    }


def parse_cpu_info(cpuinfo: str) -> Document:
    """Parse sockets, cores, threads ("cpus"), model and flags from the output of LSCPU."""
    fields = parse_lscpu_fields(cpuinfo)
    sockets = int(fields["Socket(s)"])
    return {
        "sockets": sockets,
        "cores": sockets * int(fields["Core(s) per socket"]),
        "cpus": int(fields["CPU(s)"]),
        "model": fields.get("Model name", ""),
        "flags": fields.get("Flags", ""),
    }


def format_root_filesystem(setup: DiskSetup) -> str:
    """Return the root file system and its RAID level, if any, such as "zfs (RAID1)"."""
    options = setup.zfs if setup.filesystem == "zfs" else setup.btrfs
    return f"{setup.filesystem} ({options.raid.upper()})" if options else setup.filesystem


def _disk(disk: Disk, system_disks: set[str]) -> Document:
    boots = _only_true(**{"is-bootdisk": disk.path in system_disks})
    return {"size": disk.size_bytes, **boots, "udev-properties": disk.udev}


def _interface(nic: NetworkInterface, network: NetworkPlan) -> Document:
    pinned = {pin.mac: pin.name for pin in network.pins}
    name = pinned.get(nic.mac.lower(), nic.name)
    manages = name in network.management_nics
    return {
        "name": name,
        "mac": nic.mac,
        **({"address": network.addresses[0]} if manages and network.addresses else {}),
        **_only_true(**{"is-management": manages, "is-pinned": nic.mac.lower() in pinned}),
        "udev-properties": nic.udev,
    }


def _only_true(**values: bool) -> Document:
    return {name: value for name, value in values.items() if value}
