"""The plan of an adoption, and what an adopted node leaves to Debian."""

from __future__ import annotations

from dataclasses import replace
from ipaddress import IPv4Interface
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.core.progress import listening
from agent.lifecycle.adoption import plan
from agent.lifecycle.adoption.host import (
    BRIDGE_PROFILE,
    NETWORK_MANAGER,
    HostNetwork,
    HostSsh,
    HostStorage,
)
from agent.lifecycle.adoption.operations import AdoptRequest
from agent.lifecycle.disk_replacement.preparation import prepare_replacement_plan
from agent.lifecycle.first_boot.steps import build_steps
from agent.lifecycle.first_boot.steps.network import HostNetworkStep
from agent.lifecycle.upgrade import releases, rollback
from agent.node import config
from agent.node.boot.operations import sync_esps
from agent.node.storage import LvmThin, Zfs
from agent.runtime.dispatch import ssh_sessions
from tests.unit.agent.lifecycle.adoption.samples import (
    DIRECTORY,
    HOST,
    NAT,
    NETWORK,
    STACK,
    list_files,
    make_plan,
)


@pytest.mark.parametrize("storage", [DIRECTORY, LvmThin(volume_group="vg", thin_pool="guests")])
def test_the_last_step_writes_a_configuration_that_the_agent_reads(storage):
    last = make_plan(storage)[-1]
    settings = config.parse(last.input)
    assert Path(last.writes) == config.PATH and settings.adopted and settings.storage == storage
    assert (settings.name, settings.management_interface) == ("debian-base", "enp1s0")
    assert type(build_steps(settings, STACK)[0]) is HostNetworkStep


def test_network_manager_gets_only_the_bridge():
    files = list_files(make_plan(nat=NAT))
    assert "unmanaged-devices=*,except:interface-name:vmbr0\n" in files[plan.NETWORK_MANAGER_CONF]
    assert "address1=10.42.0.1/24\nmethod=shared" in files[BRIDGE_PROFILE]


def test_a_hosts_own_bridge_stays_its_own():
    files = list_files(make_plan(network=replace(NETWORK, own_bridge=True)))
    assert "unmanaged-devices=*\n" in files[plan.NETWORK_MANAGER_CONF]
    assert BRIDGE_PROFILE not in files


def test_a_host_that_uses_network_manager_keeps_its_settings():
    commands = make_plan(used_units=[NETWORK_MANAGER])
    assert plan.NETWORK_MANAGER_CONF not in list_files(commands)
    assert ("nmcli", "connection", "load", str(BRIDGE_PROFILE)) in [x.argv for x in commands]


@pytest.mark.parametrize("files", [[], [plan.REPLICATION_KEYS]])
def test_root_keeps_its_key_files(files):
    text = list_files(make_plan(ssh=HostSsh(["/etc/ssh/keys/%u", *files])))[plan.SSHD_CONF]
    own = f"{plan.REPLICATION_KEYS} {ssh_sessions.AUTHORIZED_KEYS}"
    assert text.endswith(f"AuthorizedKeysFile /etc/ssh/keys/%u {own}\n")


@pytest.mark.parametrize(
    ("facts", "disabled"),
    [
        ({}, [("pwquality", "sss")]),
        ({"manual_packages": ["libpam-pwquality"]}, [("sss",)]),
        ({"used_units": ["sssd.service"]}, []),
    ],
)
def test_the_hosts_own_logins_stay(facts, disabled):
    assert [x.argv[2:] for x in make_plan(**facts) if x.argv[0] == "pam-auth-update"] == disabled


def test_the_name_leaves_the_loopback_addresses():
    names = ["a.example.org", "a"]
    before = "# a\n\n127.0.0.1\tlocalhost a\n127.0.1.1 a.example.org a # own\n192.0.2.9 b\n"
    after = plan.point_names_to_address(before, names, "192.0.2.1")
    assert after == "# a\n\n127.0.0.1 localhost\n192.0.2.9 b\n192.0.2.1 a.example.org a\n"
    assert plan.point_names_to_address(after, names, "192.0.2.1") == after


@pytest.mark.parametrize(
    ("arguments", "message"),
    [
        ({"packages": []}, "apt install --no-install-recommends slipway-node"),
        ({"used_units": ["corosync.service"]}, "cluster software of its own"),
        ({"own_files": [Path("/etc/corosync/corosync.conf")]}, "would replace this file"),
        ({"fqdn": "a_b"}, "cannot be the name"),
        ({"fqdn": "localhost"}, "cannot be the name"),
        ({"fqdn": "a.b\nc"}, "cannot be the name"),
        ({"network": HostNetwork("", "")}, "no default route"),
        ({"network": HostNetwork("eno2", "")}, "eno2 has no IP address"),
        ({"nat": IPv4Interface("10.8.3.1/24")}, "overlaps 10.8.0.0/16"),
        ({"nat": IPv4Interface("192.0.2.1/24")}, "overlaps 192.0.2.10"),
        ({"nat": IPv4Interface("10.42.0.0/24")}, "not a host's address"),
        ({"nat": NAT, "network": replace(NETWORK, own_bridge=True)}, "bridge vmbr0 already"),
        ({"web_port_taken": True}, "another program uses port 9090"),
        ({"pools": {"default": DIRECTORY.path}}, "pool-undefine default"),
        ({"pools": {"local": Path("/srv/other")}}, "pool local at /srv/other conflicts"),
        ({"storage": Zfs(dataset="tank")}, "libvirt-daemon-driver-storage-zfs"),
    ],
)
def test_refusals(arguments, message):
    with pytest.raises(SlipwayError, match=message):
        make_plan(**arguments)


@pytest.mark.parametrize("state", [HostStorage(exists=False), HostStorage(taken=("vg/images",))])
def test_a_missing_pool_and_the_hosts_own_volumes_are_refused(state):
    storage = LvmThin(volume_group="vg", thin_pool="guests")
    with pytest.raises(SlipwayError, match="vg/"):
        plan.plan_adoption(replace(HOST, storage=state), STACK, storage)


@pytest.mark.parametrize(
    "values", [{"nat": "x"}, {"interface": "-4"}, {"storage": LvmThin(volume_group="vg")}]
)
def test_invalid_requests(values):
    with pytest.raises(SlipwayError):
        AdoptRequest(**values)


def test_a_directory_without_btrfs_is_pointed_out():
    host = replace(HOST, storage=HostStorage(filesystem="ext2/ext3"))
    assert "no containers" in " ".join(plan.list_consequences(host, STACK, None))


def test_files_that_a_new_volume_would_hide_are_refused():
    host = replace(HOST, storage=HostStorage(occupied=True))
    with pytest.raises(SlipwayError, match="would hide"):
        plan.plan_adoption(host, STACK, LvmThin(volume_group="vg", thin_pool="guests"))


def test_pools_that_do_not_conflict_stay():
    assert make_plan(pools={"local": DIRECTORY.path, "default": Path("/srv/other")}) == make_plan()


def test_cloud_inits_hosts_file_is_pointed_out():
    host = replace(HOST, hosts="# Your system has configured 'manage_etc_hosts' as True.\n")
    assert "update_etc_hosts" in " ".join(plan.list_consequences(host, STACK, None))


def test_a_release_changes_neither_boot_loader_nor_kernel():
    assert "\nPackage: grub* shim* linux-image-*\n" in list_files(make_plan())[plan.APT_PINS]


@pytest.fixture
def adopted(tmp_path, monkeypatch):
    monkeypatch.setattr(config, "PATH", tmp_path / "node.toml")
    config.PATH.write_text(make_plan()[-1].input)


def test_kernel_updates_succeed_without_slipways_boot_loader(adopted):
    messages = []
    with listening(messages.append):
        sync_esps(Request())
    assert ["Debian maintains" in each.text for each in messages] == [True]


def test_disks_are_not_replaced(adopted):
    with pytest.raises(SlipwayError, match="was adopted"):
        prepare_replacement_plan("missing", "/dev/null", wipe=True)


def test_upgrades_take_no_snapshot_and_keep_debians_zfs(adopted, monkeypatch):
    monkeypatch.setattr(rollback, "run", None)
    monkeypatch.setattr(releases, "read_versions", {"zfsutils-linux": {"a": "1"}}.get)
    assert rollback.detect_root_volume() is None and not releases.has_zfs()
    with pytest.raises(SlipwayError, match="keeps no old system"):
        rollback.verify_and_prepare_snapshot()
