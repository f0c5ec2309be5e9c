"""VMs in real libvirt and QEMU. They have no operating system, so the monitor writes for them."""

import re
import shutil
from contextlib import contextmanager
from pathlib import Path

import pytest

from agent.cluster.snapshot import ClusterSnapshot
from agent.core import process
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.guest_model.disks import list_disks
from agent.guests.vm.definition import read_vm
from agent.node import config, hypervisor
from agent.node.storage import MOUNTS, Directory
from agent.storage import registry
from agent.storage.images import POOL_PATH
from agent.storage.model import Nfs
from agent.storage.volumes.query import read_storages
from tests.unit.agent.own_node import define, libvirt, own_folders

NAS = MOUNTS / "nas"
HOOK = Path("/etc/libvirt/hooks/qemu.d/slipway")
SETTINGS = f"""fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{POOL_PATH}"
[boot]
esps = []
kernel_parameters = []
"""
DISK = """<disk type='file' device='disk'><driver name='qemu' type='{1}'/><source file='{0}'/>
<target dev='vda' bus='virtio'/><serial>first</serial></disk>"""
PORTS = "<controller type='pci' index='8' model='pcie-root-port'/>"
UEFI = """<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>
<nvram template='/usr/share/OVMF/OVMF_VARS_4M.fd'/>"""
TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>"


@contextmanager
def open_node(memory, name="node1"):
    """A node with the storages `local` and `nas`, which is a directory that counts as shared."""
    with own_folders(memory, name):
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        HOOK.parent.mkdir(parents=True)
        shutil.copy(TEMPLATES / "package" / HOOK.relative_to("/"), HOOK)
        uuid = f"0000000{name[-1]}-1111-4222-8333-444444444444"
        Path("/etc/libvirt/libvirtd.conf").write_text(f'host_uuid = "{uuid}"\n')
        with libvirt():
            hypervisor.register_pool("local", Directory(path=POOL_PATH))
            hypervisor.register_pool("nas", Directory(path=NAS))
            registry.save("nas", Nfs(server="192.0.2.9", export="/guests"), "")
            yield


@contextmanager
def failing_virsh(word, *, works):
    """virsh reports a failure if it gets this word. works: it has done its job before."""
    execute = process.execute

    def fail(call):
        if call.argv[0] != "virsh" or word not in call.argv:
            return execute(call)
        if works:
            execute(call)
        return 1, b"", b""

    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(process, "execute", fail)
        yield


def remove_all():
    for each in hypervisor.list_vms():
        run(["virsh", "destroy", each.name], check=False)
        run(["virsh", "undefine", "--nvram", "--snapshots-metadata", each.name], check=False)
    for name in list_files():
        Path(name).unlink()


def list_files():
    return sorted(str(path) for folder in (POOL_PATH, NAS) for path in folder.iterdir())


def make(name="web", folder=POOL_PATH, form="qcow2", devices="", firmware="", start=False):
    """Define a VM as virsh would. Its disk holds the pattern 1."""
    disk = folder / f"{name}.{form}"
    run(["qemu-img", "create", "-q", "-f", form, disk, "4M"])
    define(name, DISK.format(disk, form) + PORTS + devices, firmware)
    write(name, 1)
    if start:
        run(["virsh", "start", "--paused", name])
    return disk


def monitor(name, line):
    return run(["virsh", "qemu-monitor-command", "--hmp", name, line]).stdout


def state(name):
    return run(["virsh", "domstate", name], check=False).stdout.strip()


def find_disk(name, target):
    vm = read_vm(name, ClusterSnapshot())
    return vm, next(x for x in list_disks(vm.running or vm.stored) if x.target == target)


def write(name, pattern, target="vda"):
    vm, disk = find_disk(name, target)
    request = f"write -P {pattern} 0 4k"
    if vm.running:
        device = f"/machine/peripheral/{disk.alias}/virtio-backend"
        for each in (request, "flush"):
            monitor(name, f'qemu-io -d {device if disk.bus == "virtio" else disk.alias} "{each}"')
    else:
        image = read_storages().find_volume(disk.source).image
        run(["qemu-io", *image.options, "-f", image.format, "-c", request, image.location])


def read(name, target="vda"):
    image = read_storages().find_volume(find_disk(name, target)[1].source).image
    options = ("-r", "-U", *image.options, "-f", image.format, "-c", "read -v 0 1")
    return int(run(["qemu-io", *options, image.location]).stdout.split()[1], 16)


def remember(name, value=None):
    """Write or read a byte of the paused VM's CMOS, which only its saved memory has."""
    monitor(name, "o /b 0x70 0x7e")
    if value is not None:
        monitor(name, f"o /b 0x71 {value}")
    return int(re.search(r"= (0x\w+)", monitor(name, "i /b 0x71"))[1], 16)
