"""The VM as a standalone node with LVM. Each storage is added when a test first needs it."""

import io
import shlex
import socket
from contextlib import redirect_stdout
from functools import cache
from importlib import import_module
from pathlib import Path

import pytest

from agent.core.process import run
from agent.core.wait import wait_until
from agent.node import config, hypervisor
from agent.node.storage import Directory
from agent.storage import thin
from agent.storage.ceph.model import FILE_SYSTEM
from agent.storage.images import POOL_PATH, VmImageDirectoryMount
from tests.kernel import DISKS, HOST, OTHER_HOST, SAN_TARGET, SAN_WWIDS
from tests.kernel.commands import run_command
from tests.kernel.inside import ask
from tests.lab.storage_servers import ACCOUNT, EXPORT, SHARE, TARGET
from tests.root.agent.guests.container.real_node import add_template
from tests.unit.agent.own_node import QEMU

BTRFS = Path("/var/lib/slipway/pools/btrfs")
SETTINGS = f"""fqdn = "{socket.gethostname()}.example.org"
storage = {{ kind = "lvm-thin", volume_group = "slipway", thin_pool = "data" }}
data_pools.btrfs = {{ kind = "directory", path = "{BTRFS}" }}
boot = {{ esps = [], kernel_parameters = [] }}
"""
# A plain run tests these. `local` is the thin pool, and the others are named after their type.
COMMON = ("local", "zfs", "nfs")
FOR_CONTAINERS = (*COMMON, "directory", "btrfs", "lvm", "smb", "rbd", "cephfs", "drbd")
FOR_VMS = (*FOR_CONTAINERS, "shared-lvm", "zfs-iscsi")
OVS = "/usr/share/openvswitch/scripts/ovs-ctl"
SECRET = Path("/run/secret")
BLANK = (f"/dev/disk/by-id/nvme-QEMU_NVMe_Ctrl_blank{number}" for number in range(DISKS))


def each_of(storages):
    return [pytest.param(x, marks=() if x in COMMON else pytest.mark.matrix) for x in storages]


def sh(script):
    return run(["sh", "-ec", script]).stdout.strip()


def slipway(line, status=0):
    with redirect_stdout(io.StringIO()) as output:
        assert run_command(shlex.split(line)) == status, (line, sh("tail /var/log/lxc/* || :"))
    return output.getvalue()


def take_disk():
    return str(Path(next(BLANK)).resolve(strict=True))


def start_libvirt(settings=QEMU):
    Path("/etc/libvirt/qemu.conf").write_text(settings)
    sh("libvirtd </dev/null >/dev/console 2>&1 &")
    wait_until(lambda: run(["virsh", "uri"], check=False).status == 0, 600, "libvirt", pause=1)


@cache
def start_node():
    Path("/etc/corosync/corosync.conf").unlink(missing_ok=True)
    config.PATH.parent.mkdir(exist_ok=True)
    config.PATH.write_text(SETTINGS)
    # As on a real disk, the group cannot pay for an automatic extension.
    sh(f"d={take_disk()}; pvcreate --yes --setphysicalvolumesize 560M $d; vgcreate slipway $d")
    sh("lvcreate --yes --type thin-pool --size 512M --name data slipway")
    thin.enable_autoextend("slipway", "data")
    VmImageDirectoryMount(POOL_PATH, config.load().storage).make()
    sh("ip link add vmbr0 up type bridge; echo root:1000000000:65537 | tee /etc/subuid /etc/subgid")
    Path("/run/template").mkdir()
    add_template(Path("/run/template"))
    start_libvirt()
    hypervisor.register_pool("local", Directory(path=POOL_PATH))


@cache
def start_server(kind):
    return ask(server=kind)


def log_in_to(kind):
    SECRET.write_text(start_server(kind))
    return f"--username {ACCOUNT} --secret-file {SECRET}"


@cache
def create_pool():
    sh(f"modprobe zfs; zpool create tank {take_disk()}")


@cache
def add_storage(name):
    start_node()
    if name == "btrfs":
        sh(f"d={take_disk()}; mkfs.btrfs --quiet --byte-count 600M $d; mount --mkdir $d {BTRFS}")
        hypervisor.register_pool(name, Directory(path=BTRFS))
    elif name == "drbd":
        import_module("tests.kernel.mirror").create_mirror()
    elif name != "local":
        slipway(f"storage create {name} {name} {prepare(name)}")
    if name == "shared-lvm":
        sh(f"vgcreate --setautoactivation n san /dev/disk/by-id/dm-uuid-mpath-{SAN_WWIDS[0]}")


def prepare(kind):
    """Create what a storage is added from, and return the options."""
    match kind:
        case "directory":
            sh(f"d={take_disk()}; mkfs.ext4 -q $d; mount --mkdir $d /srv/disks")
            return "--path /srv/disks"
        case "lvm":
            # New volumes must not show what the disk has held.
            sh(f"d={take_disk()}; yes | head -c 32M >$d; vgcreate bulk $d")
            return "--volume-group bulk"
        case "zfs":
            create_pool()
            sh("zfs create tank/guests")
            return "--dataset tank/guests"
        case "nfs":
            start_server("nfs")
            return f"--server {HOST} --export {EXPORT}"
        case "smb":
            return f"--server {HOST} --share {SHARE} {log_in_to('smb')}"
        case "rbd":
            return f"--monitor {OTHER_HOST} --pool {SHARE} {log_in_to('ceph')}"
        case "cephfs":
            start_server("ceph")
            SECRET.write_text(start_server("cephfs"))
            names = f"--file-system {FILE_SYSTEM} --username {FILE_SYSTEM}"
            return f"--monitor {OTHER_HOST} {names} --secret-file {SECRET}"
        case "iscsi":
            start_server("iscsi")
            sh("systemctl start iscsid.service")
            return f"--portal {HOST} --target {TARGET}"
        case "shared-lvm":
            start_server("iscsi")
            return f"--volume-group san --wwid {SAN_WWIDS[0]} --portal {HOST} --target {SAN_TARGET}"
    return prepare_zfs_server()


def prepare_zfs_server():
    """The node is its own server."""
    create_pool()
    key = "/etc/ssh/ssh_host_ed25519_key"
    sh(f"ssh-keygen -q -t ed25519 -N '' -f {key}; install -D {key}.pub /root/.ssh/authorized_keys")
    sh("mkdir /etc/rtslib-fb-target; /usr/sbin/sshd -o UsePAM=no")
    sh("zfs create -o volmode=dev tank/exported")
    SECRET.write_text("Zq7-exported-1")
    place = f"--dataset tank/exported --target {TARGET}-zfs --secret-file {SECRET}"
    return f"--server 127.0.0.1 --host-key '{sh(f'cat {key}.pub')}' {place}"


def list_everything(storage):
    """Return the volumes, files, mounts and devices that a test could leave behind."""
    script = """lvs --noheadings --options vg_name,lv_name; losetup; cut -d' ' -f2 /proc/mounts
    find /var/lib/libvirt/images /var/lib/slipway/storages /var/lib/slipway/pools /srv/disks \\
        -mindepth 1 '(' -type f -o -name 'container-*' ')' 2>/dev/null || :
    ls /sys/bus/rbd/devices /sys/kernel/config/target/iscsi 2>/dev/null | grep -E '^[0-9]|^iqn' || :
    [ ! -e /sys/module/zfs ] || zfs list -H -t all -o name"""
    if storage == "drbd":
        script += "; lvs --devices /dev/drbd100 --noheadings --options lv_name"
    if storage == "rbd":
        script += "; virsh -q pool-refresh rbd; virsh -q vol-list rbd"
    return {" ".join(line.split()) for line in sh(script).splitlines()}
