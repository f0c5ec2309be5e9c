"""Finding the containers, judging a check's result, and planning an encrypted replacement."""

from __future__ import annotations

from dataclasses import replace

import pytest

from agent.node.boot.fallback_menu import render_fallback_menu
from agent.node.disk.model import EncryptPartition, EraseContainer, ReplaceMember
from agent.node.disk.plan import encrypt_replacement
from agent.node.disk.query import parse_disk
from agent.node.encryption.devices import Container, parse_containers
from agent.node.encryption.model import ContainerStatus, EncryptionStatus
from agent.node.encryption.network import find_stale_network
from agent.node.encryption.policy import TPM, UnlockPolicy
from agent.node.encryption.status import evaluate_status
from tests.unit.agent.node.disk.samples import GONE, ROOT, A

TANG = {"url": "http://192.0.2.5", "thumbprint": "t" * 43}


def device(name, kind, *children, fstype=None, label=None):
    values = {"name": name, "type": kind, "fstype": fstype, "uuid": name[-1], "label": label}
    return values | {"children": children, "mountpoints": [None], "parttype": None}


def container(name, kind="part", *children, label="slipway-1"):
    return device(name, kind, *children, fstype="crypto_LUKS", label=label)


def test_the_containers_of_guests_are_not_the_hosts():
    array = container("/dev/md1", "raid1", device("/dev/mapper/a", "crypt", container("/x", "lvm")))
    disks = [
        *(device(f"/dev/sd{x}", "disk", device(f"/dev/sd{x}3", "part", array)) for x in "ab"),
        device("/dev/sdc", "disk", container("/dev/sdc2")),
        device("/dev/zd0", "disk", container("/dev/zd0p3")),
    ]
    assert parse_containers(disks) == [
        Container("/dev/md1", "1", "slipway-1", "/dev/mapper/a"),
        Container("/dev/sdc2", "2", "slipway-1"),
    ]


@pytest.mark.parametrize(("label", "users"), [("slipway-1", ()), ("mine", ("/dev/mapper/a",))])
def test_an_idle_container_of_the_node_does_not_use_its_disk(label, users):
    partition = container("/dev/sda3", "part", device("/dev/mapper/a", "crypt"), label=label)
    disk = device("/dev/sda", "disk", partition) | {"size": 4096, "log-sec": 512}
    assert parse_disk(disk, ()).used_by == users


@pytest.mark.parametrize(
    ("mode", "tpm", "stale", "unlocked_by", "names"),
    [
        ("tpm2-and-tang", "", "", "token", []),
        ("tpm2-and-tang", "", "", "recovery key", ["last-boot"]),
        ("tpm2-and-tang", "cleared", "", "token", ["tpm", "boot"]),
        ("tpm2-and-tang", "", "moved", "token", ["network", "boot"]),
        ("tpm2-or-tang", "cleared", "", "token", ["tpm"]),
        ("tpm2-or-tang", "cleared", "moved", "token", ["tpm", "network", "boot"]),
    ],
)
def test_only_an_unmet_policy_blocks_the_boot(mode, tpm, stale, unlocked_by, names):
    policy = UnlockPolicy.model_validate({"unlock": mode, "tang": [TANG]})
    factors = {TPM: tpm, "the Tang server http://192.0.2.5": ""}
    root = ContainerStatus(
        device="/dev/sda3", label="l", is_open=True, is_root=True, is_current=True, other_keys=0
    )
    status = EncryptionStatus(factors=factors, unlocked_by=unlocked_by, containers=(root,))
    found = evaluate_status(status, policy, stale)
    assert [(x.name, x.blocking) for x in found] == [(name, name == "boot") for name in names]


def test_a_new_nic_or_address_is_noticed():
    parameters = ["ro", "slipway.nics=a,b", "slipway.ip=192.0.2.9/24,192.0.2.1", "slipway.ip=dhcp"]
    assert find_stale_network(parameters, {"b"}, {"192.0.2.9"}) == ""
    assert "no NIC" in find_stale_network(parameters, {"c"}, {"192.0.2.9"})
    assert "192.0.2.9/24" in find_stale_network(parameters, {"a"}, {"192.0.2.10"})


def test_a_replacement_is_encrypted_like_its_peers_and_the_old_disk_loses_its_keys():
    opened = {A.path: Container("/dev/sda3", "a", "slipway-1", "/dev/mapper/luks-a")}
    missing, working = (ReplaceMember(ROOT, member, "/dev/sdc3") for member in (GONE, A))
    encrypt = EncryptPartition("/dev/sdc3", "new", "slipway-1", 4096)
    assert encrypt_replacement([missing], opened, "new", 4096) == (
        encrypt,
        replace(missing, partition="/dev/mapper/luks-new"),
    )
    assert encrypt_replacement([working], opened, "new", 4096)[2] == EraseContainer(
        "/dev/sda3", "a"
    )
    assert encrypt_replacement([working], {}, "new", 4096) == (working,)


def test_a_rollback_waits_for_tang_without_a_limit():
    own = ["root=x", "slipway.luks=l,1,1"]
    assert render_fallback_menu("6.1", own, own).count("slipway.wait") == 2
    assert "slipway.wait" not in render_fallback_menu("6.1", own[:1], own[:1])
