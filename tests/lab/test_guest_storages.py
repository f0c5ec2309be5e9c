"""Storages beside the node's disks: registered, used by a guest, and given up.

A server that is down at boot and comes back: see test_guest_power_cut.
"""

from __future__ import annotations

from collections.abc import Iterator

import pytest

from image.tryout.wait import wait_until
from tests.lab import storage_scenarios
from tests.lab import storage_servers as servers
from tests.lab.conftest import empty_folder
from tests.lab.host import Host, InstalledHost

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

MIB = 1 << 20


def test_nfs(host: InstalledHost) -> None:
    dilation = host.node.spec.dilation
    with servers.nfs(empty_folder(f"nfs-{host.layout}"), dilation) as files:
        add = ("slipway", "storage", "create", "nfs", "nas")
        host.run(*add, "--server", servers.ADDRESS, "--export", servers.EXPORT)
        host.guests.create("on-nas", "pool=nas,size=0.25,format=qcow2")
        host.guests.write("on-nas", "far")
        assert host.guests.read("on-nas") == "far"
        assert (files / "on-nas.qcow2").stat().st_blocks * 512 < 32 * MIB
        host.guests.remove(["on-nas"])
        host.run("slipway", "storage", "delete", "nas")
    assert "nas" not in host.run("slipway", "storage", "list")


def test_a_server_that_is_not_there_leaves_nothing(host: Host) -> None:
    add = ["slipway", "storage", "create", "nfs", "nowhere"]
    refused = host.ssh.run(
        [*add, "--server", servers.ADDRESS, "--export", servers.EXPORT], check=False
    )
    assert refused.status == 1 and "no server of" in refused.stderr
    assert "nowhere" not in host.run("slipway", "storage", "list")
    assert "nowhere" not in host.guests.virsh("pool-list", "--all", "--name")


def test_smb(host: Host) -> None:
    with servers.smb(empty_folder(f"smb-{host.layout}")) as files:
        account = ("--username", servers.ACCOUNT, "--secret-file", "-")
        add = ["slipway", "storage", "create", "smb", "share", "--server", servers.ADDRESS]
        host.ssh.run([*add, "--share", servers.SHARE, *account], input=servers.PASSWORD)
        assert servers.PASSWORD not in host.run("cat", "/etc/slipway/storages/share.toml")
        host.guests.create("on-share", "pool=share,size=0.25,format=qcow2")
        host.guests.write("on-share", "far")
        assert host.guests.read("on-share") == "far"
        assert (files / "on-share.qcow2").exists()
        host.guests.remove(["on-share"])
        host.run("slipway", "storage", "delete", "share")


def test_iscsi(host: Host) -> None:
    with servers.iscsi(empty_folder(f"iscsi-{host.layout}"), 64 * MIB) as lun:
        add = ("slipway", "storage", "create", "iscsi", "san", "--portal", servers.ADDRESS)
        host.run(*add, "--target", servers.TARGET)
        volumes = host.guests.virsh("vol-list", "san").splitlines()
        volume = next(line.split()[0] for line in volumes if "lun-1" in line)
        host.guests.create("on-lun", f"vol=san/{volume}")
        host.guests.write("on-lun", "far")
        assert lun.read_bytes().startswith(b"far\n")
        host.ssh.run(["virsh", "destroy", "on-lun"])
        host.ssh.run(["virsh", "undefine", "on-lun"])
        host.run("slipway", "storage", "delete", "san")


test_a_directory = storage_scenarios.test_a_directory


@pytest.fixture
def disk(host: Host) -> Iterator[str]:
    """A disk of its own: a file of the node as a loop device."""
    host.run("truncate", "--size=2G", "/srv/disk")
    device = host.run("losetup", "--find", "--show", "/srv/disk")
    yield device
    host.run("losetup", "--detach", device)
    host.run("rm", "/srv/disk")


def test_a_volume_group(host: Host, disk: str) -> None:
    host.run("vgcreate", "--yes", "san1", disk)
    host.run("slipway", "storage", "create", "lvm", "san1", "--volume-group", "san1")
    host.guests.create("on-group", "pool=san1,size=0.25")
    host.guests.write("on-group", "near")
    assert host.guests.read("on-group") == "near"
    assert host.run("lvs", "--noheadings", "-o", "segtype", "san1") == "linear"
    host.guests.remove(["on-group"])
    host.run("slipway", "storage", "delete", "san1")
    host.run("vgremove", "--yes", "san1")


def test_a_thin_pool(host: Host, disk: str) -> None:
    host.run("vgcreate", "--yes", "fast", disk)
    host.run("lvcreate", "--yes", "--type", "thin-pool", "--size", "1G", "--name", "data", "fast")
    pool = ("--volume-group", "fast", "--thin-pool", "data")
    host.run("slipway", "storage", "create", "lvm-thin", "fast", *pool)
    host.guests.create("on-pool", "pool=fast,size=0.25,format=qcow2")
    host.guests.write("on-pool", "near")
    assert host.guests.read("on-pool") == "near"
    host.guests.remove(["on-pool"])
    host.run("slipway", "storage", "delete", "fast")
    host.run("vgremove", "--yes", "fast")


@pytest.mark.zfs
def test_a_dataset(host: Host, disk: str) -> None:
    host.run("zpool", "create", "tank", disk)
    host.run("zfs", "create", "-o", "slipway:thin=on", "tank/guests")
    host.run("slipway", "storage", "create", "zfs", "tank", "--dataset", "tank/guests")
    host.guests.create("on-tank", "pool=tank,size=0.25")
    host.guests.write("on-tank", "near")
    assert host.guests.read("on-tank") == "near"
    sizes = ("-H", "-p", "-t", "volume", "-o", "refreservation", "-r")
    assert host.run("zfs", "list", *sizes, "tank/guests") == "0"
    host.guests.remove(["on-tank"])
    host.run("slipway", "storage", "delete", "tank")
    host.run("zpool", "destroy", "tank")


def test_shared_lvm_with_one_path_lost(host: Host) -> None:
    # The second path is an address that the node translates to the server's.
    other, wwid = "10.0.2.200", "360000000000000000e00000000010001"

    def has_alert() -> bool:
        problems = host.ssh.run(["slipway", "problems"], check=False, limit=300).stdout
        return f"the LUN {wwid} has 1 of 2 paths" in problems

    output = "add chain ip san {} {{ type {} hook output priority {}; }}"
    host.run("nft", f"add table ip san; {output.format('alias', 'nat', -100)}")
    host.run("nft", f"add rule ip san alias ip daddr {other} dnat to {servers.ADDRESS}")
    with servers.iscsi(empty_folder(f"multipath-{host.layout}"), 512 * MIB):
        paths = ("--portal", servers.ADDRESS, "--portal", other, "--target", servers.TARGET)
        group = ("--volume-group", "san", "--wwid", wwid)
        host.run("slipway", "storage", "create", "shared-lvm", "san", *group, *paths, limit=300)
        host.run("vgcreate", "--setautoactivation", "n", "san", f"/dev/mapper/{wwid}")
        host.guests.create("on-san", "pool=local,size=0.25,format=qcow2")
        host.run("slipway", "vm", "disk", "move", "on-san", "vda", "san", limit=600)
        assert host.run("multipath", "-ll").count("active ready") == 2
        host.run("nft", output.format("cut", "filter", -200))
        host.run("nft", f"add rule ip san cut ip daddr {servers.ADDRESS} tcp dport 3260 drop")
        host.guests.write("on-san", "far")
        host.guests.virsh("destroy", "on-san")
        assert "san-on" not in host.run("dmsetup", "ls")
        host.guests.start("on-san")
        assert host.guests.read("on-san") == "far"
        assert host.run("multipath", "-ll").count("active ready") == 1
        wait_until(lambda: has_alert() or None, 300, "the alert", where="the node", interval=10)
        host.guests.virsh("destroy", "on-san")
        host.run("slipway", "vm", "delete", "on-san", limit=300)
        host.run("slipway", "storage", "delete", "san", limit=300)
    host.run("nft", "delete table ip san")


@pytest.mark.zfs
def test_zfs_over_iscsi(host: Host) -> None:
    """The node is its own storage server, for which it needs LIO's library from Debian."""
    install = "apt-get update && apt-get install --yes python3-rtslib-fb"
    if host.ssh.run(["sh", "-c", install], check=False, limit=900).status:
        pytest.skip("the node cannot reach Debian's archive")
    key = host.run("cat", "/etc/ssh/ssh_host_ed25519_key.pub")
    host.ssh.run(["tee", "--append", "/root/.ssh/authorized_keys"], input=f"{key}\n")
    host.run("zfs", "create", "rpool/exported")
    add = ["slipway", "storage", "create", "zfs-iscsi", "tank", "--server", servers.LOOPBACK]
    place = ["--host-key", key, "--dataset", "rpool/exported", "--target", servers.TARGET]
    host.ssh.run([*add, *place, "--secret-file", "-"], input=servers.PASSWORD)
    host.guests.create("on-lio", "pool=local,size=0.25,format=qcow2")
    host.run("slipway", "vm", "disk", "move", "on-lio", "vda", "tank", limit=600)
    host.guests.write("on-lio", "far")
    assert host.run("head", "--bytes=3", "/dev/zvol/rpool/exported/on-lio-vda") == "far"
    host.guests.virsh("destroy", "on-lio")
    host.run("slipway", "vm", "delete", "on-lio", limit=300)
    host.run("slipway", "storage", "delete", "tank")
    host.run("zfs", "destroy", "rpool/exported")
