"""The document of a new node, field by field."""

from __future__ import annotations

import json
import os
from pathlib import Path
from typing import Any

import pytest

from agent import __version__
from installer.answers.schema import Answer
from installer.execute.files import generate_node_identity, read_node_identity
from installer.inventory.model import FirmwareInfo, Inventory
from installer.plan.planner import make_plan
from installer.report.webhook_payload import (
    LiveSystemInfo,
    NodeIdentity,
    build_node_payload,
    format_root_filesystem,
    parse_cpu_info,
    read_live_system_info,
)
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import disk, setup

KERNEL = os.uname_result(
    ("Linux", "live", "6.12.57+deb13-amd64", "#1 SMP PREEMPT_DYNAMIC Debian 6.12.57-1", "x86_64")
)
IDENTITY = NodeIdentity("0123456789abcdef0123456789abcdef", {"ed25519": "ssh-ed25519 AAAA root@x"})


def cpuinfo(sockets: int, cores: int, threads: int) -> str:
    """What lscpu says of so many sockets, cores in each and threads of each."""
    fields = {
        "CPU(s)": sockets * cores * threads,
        "Model name": "Intel(R) Xeon(R) CPU: E5",
        "Core(s) per socket": cores,
        "Socket(s)": sockets,
        "Flags": "fpu vmx sse2",
    }
    return json.dumps({"lscpu": [{"field": f"{k}:", "data": str(v)} for k, v in fields.items()]})


def two_disks_two_nics() -> Inventory:
    return Inventory(
        firmware=FirmwareInfo(mode="uefi", secure_boot=True),
        memory_mib=4096,
        cpu_virtualization=True,
        dmi={"product_serial": "S1", "board_name": "B"},
        disks=(disk("sda", 32), disk("sdb", 64)),
        interfaces=(nic(1), nic(2)),
    )


def document(answer: Answer, inventory: Inventory) -> dict[str, Any]:
    system = LiveSystemInfo("13.2", KERNEL, cpuinfo(1, 1, 2))
    made = build_node_payload(answer, inventory, make_plan(answer, inventory), IDENTITY, system)
    data: dict[str, Any] = json.loads(json.dumps(made))
    return data


def test_the_whole_document() -> None:
    pinning = {"enabled": True, "mapping": {"52:54:00:00:00:01": "lan0"}}
    network = {
        **STATIC,
        "filter": {"ID_NET_NAME_MAC": "*1"},
        "interface-name-pinning": pinning,
    }
    inventory = two_disks_two_nics()
    assert document(load(MINIMAL | {"network": network}).answer, inventory) == {
        "$schema": {"version": "1.2"},
        "debian-version": "13.2",
        "product": {"fullname": "Slipway", "short": "slipway", "version": __version__},
        "iso": {"release": __version__, "isorelease": "1"},
        "kernel-version": {
            "sysname": "Linux",
            "release": "6.12.57+deb13-amd64",
            "version": "#1 SMP PREEMPT_DYNAMIC Debian 6.12.57-1",
            "machine": "x86_64",
        },
        "boot-info": {"mode": "efi", "secureboot": True},
        "cpu-info": {
            "sockets": 1,
            "cores": 1,
            "cpus": 2,
            "model": "Intel(R) Xeon(R) CPU: E5",
            "flags": "fpu vmx sse2",
            "hvm": True,
        },
        "dmi": {"system": {"serial": "S1"}, "baseboard": {"name": "B"}, "chassis": {}},
        "filesystem": "ext4",
        "fqdn": "node1.example.com",
        "machine-id": IDENTITY.machine_id,
        "disks": [
            {
                "size": 32 * 2**30,
                "is-bootdisk": True,
                "udev-properties": inventory.disks[0].udev,
            },
            {"size": 64 * 2**30, "udev-properties": inventory.disks[1].udev},
        ],
        "network-interfaces": [
            {
                "name": "lan0",
                "mac": "52:54:00:00:00:01",
                "address": "192.0.2.10/24",
                "is-management": True,
                "is-pinned": True,
                "udev-properties": inventory.interfaces[0].udev,
            },
            {
                "name": "nic1",
                "mac": "52:54:00:00:00:02",
                "is-pinned": True,
                "udev-properties": inventory.interfaces[1].udev,
            },
        ],
        "ssh-public-host-keys": {"ecdsa": "", "ed25519": "ssh-ed25519 AAAA root@x", "rsa": ""},
        "reboot-mode": "reboot",
    }


def test_bios_and_a_bond() -> None:
    bond = {"name": "bond0", "mode": "active-backup", "interfaces": ["eno1", "eno2"]}
    network = {**STATIC, "interface": "bond0", "bonds": [bond]}
    inventory = two_disks_two_nics().model_copy(update={"firmware": FirmwareInfo(mode="bios")})
    made = document(load(MINIMAL | {"network": network}).answer, inventory)
    assert made["boot-info"] == {"mode": "bios"}
    assert [nic["is-management"] for nic in made["network-interfaces"]] == [True, True]
    assert "is-pinned" not in made["network-interfaces"][0]


@pytest.mark.parametrize(
    ("name", "options", "text"),
    [
        ("xfs", {"lvm": {"raid": "raid1"}}, "xfs"),
        ("zfs", {"zfs": {"raid": "raidz-1"}}, "zfs (RAIDZ-1)"),
        ("btrfs", {"btrfs": {"raid": "RAID1"}}, "btrfs (RAID1)"),
    ],
)
def test_file_systems(name: str, options: dict[str, Any], text: str) -> None:
    table = setup(filesystem=name, disk_list=["sda", "sdb", "sdc"], **options)
    assert format_root_filesystem(table) == text


def test_cpus_are_counted() -> None:
    made = parse_cpu_info(cpuinfo(2, 4, 2))
    assert (made["sockets"], made["cores"], made["cpus"]) == (2, 8, 16)


def test_this_machine_can_be_asked() -> None:
    system = read_live_system_info()
    assert system.kernel.sysname == "Linux"
    # lscpu also counts offline CPUs, such as the second threads of a host booted with nosmt.
    present = list(Path("/sys/devices/system/cpu").glob("cpu[0-9]*"))
    assert parse_cpu_info(system.cpuinfo)["cpus"] == len(present)


def test_identity_of_a_tree(tmp_path: Path) -> None:
    for folder in ("etc/ssh", "var/lib/dbus"):
        (tmp_path / folder).mkdir(parents=True)
    generate_node_identity(tmp_path)
    found = read_node_identity(tmp_path)
    assert len(found.machine_id) == 32
    assert set(found.ssh_host_keys) >= {"ecdsa", "ed25519", "rsa"}
    assert found.ssh_host_keys["ed25519"].startswith("ssh-ed25519 AAAA")


def test_a_tree_without_identity(tmp_path: Path) -> None:
    assert read_node_identity(tmp_path) == NodeIdentity("", {})
