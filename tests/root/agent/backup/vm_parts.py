"""A VM with firmware state and media, to back up."""

from __future__ import annotations

import pytest

from agent.backup import executor
from agent.backup import files as backup_files
from agent.backup.checksums import CHECKSUM_FILE
from agent.backup.model import Retention
from agent.core.process import run
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.node import config, hypervisor
from tests.unit.agent.backup.vms import IMAGES, SETTINGS, images
from tests.unit.agent.own_node import libvirt, own_folders

DISK = f"""<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
<source file='{IMAGES}/system'/><target dev='vda'/></disk>"""
DRIVE = """<disk type='file' device='cdrom'><driver name='qemu' type='raw'/>
<source file='{}'/><target dev='{}' bus='sata'/></disk>"""
TPM = "<tpm model='tpm-crb'><backend type='emulator' version='2.0'/></tpm>"
CONSOLE = "<graphics type='vnc' listen='0.0.0.0' passwd='hunter22'/>"
STATE = {firmware.VARIABLES: b"boot entries", firmware.TPM_FILES[0]: b"sealed key"}


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        config.PATH.parent.mkdir(exist_ok=True)
        config.PATH.write_text(SETTINGS)
        yield


@pytest.fixture(autouse=True)
def system_disk(node):
    run(["qemu-img", "create", "-f", "qcow2", IMAGES / "system", "1M"])
    yield
    lose_node()


def lose_node():
    for each in hypervisor.list_domain_definitions():
        run(["virsh", "undefine", each.name, "--nvram", "--tpm"])
    for path in images():
        path.unlink()


def read_vm(name):
    return Vm(run(["virsh", "dumpxml", "--security-info", name]).stdout)


def back_up(name, place):
    assert executor.back_up_guests([name], place, Retention(job="", keep=1)) == ()
    (made,) = place.glob(f"vm/{name}/*")
    return made


def make_legacy(made):
    """Leave what 0.1.0 and 0.2.0 saved."""
    for name in (backup_files.STORED_DEFINITION, backup_files.FIRMWARE_STATE, CHECKSUM_FILE):
        (made / name).unlink()
