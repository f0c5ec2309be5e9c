"""A changed backup cannot make the node read or write anything outside the guest's own files."""

from __future__ import annotations

import io
import json
import os
import tarfile
from pathlib import Path

import pytest

from agent.backup import executor, files
from agent.backup.checksums import write_checksums
from agent.backup.files import UnsafeBackupError
from agent.core.errors import SlipwayError
from agent.core.process import run
from tests.root.agent.backup.vm_parts import (
    DISK,
    back_up,
    lose_node,
    make_legacy,
    node,
    read_vm,
    system_disk,
)
from tests.unit.agent.backup.restores import restore_folder
from tests.unit.agent.backup.vms import IMAGES, KEEP_ONE, LOADER
from tests.unit.agent.own_node import define

__all__ = ["node", "system_disk"]
# In the test's own copy of /etc.
OUTSIDE = Path("/etc/outside")
DEVICES = f"""
<disk type='file' device='cdrom'><source file='{OUTSIDE}'/><target dev='sda'/></disk>
<disk type='block' device='lun'><source dev='{OUTSIDE}'/><target dev='sdb' bus='scsi'/></disk>
<filesystem><source dir='{OUTSIDE}'/><target dir='root'/></filesystem>
<serial type='file'><source path='{OUTSIDE}'/></serial>
<serial type='pty'><log file='{OUTSIDE}'/></serial>
<serial type='unix'><source mode='bind' path='/run/libvirt/qemu/outside'/></serial>
<channel type='unix'><source mode='connect' path='/run/libvirt/qemu/outside'/>
<target type='virtio' name='a'/></channel>
<interface type='bridge'><source bridge='vmbr0'/><rom file='{OUTSIDE}'/></interface>
<hostdev mode='subsystem' type='pci'><source><address bus='1' slot='0'/></source></hostdev>
</devices><seclabel type='none'/>
<sysinfo type='fwcfg'><entry name='opt/a' file='{OUTSIDE}'/></sysinfo>
<q:commandline xmlns:q='http://libvirt.org/schemas/domain/qemu/1.0'><q:arg value='{OUTSIDE}'/>
</q:commandline>"""


@pytest.fixture
def made(tmp_path):
    """The backup of a lost VM."""
    (tmp_path / "place").mkdir()
    define("web", DISK, f"{LOADER}<nvram>/var/lib/libvirt/qemu/nvram/web.fd</nvram>")
    backup = back_up("web", tmp_path / "place")
    lose_node()
    yield backup
    assert not OUTSIDE.exists()


def restore(made):
    restore_folder("web", made.parents[2], None, "web")


@pytest.mark.parametrize("legacy", [False, True])
def test_a_definition_gives_no_access_to_the_node(made, capsys, legacy):
    for name in ("vmconfig.copy.xml", files.STORED_DEFINITION):
        text = (made / name).read_text().replace("</devices>", DEVICES)
        text = text.replace("/var/lib/libvirt/qemu/nvram/web.fd", str(OUTSIDE))
        text = text.replace("</os>", "<kernel>/etc/outside.kernel</kernel></os>")
        (made / name).write_text(text.replace("readonly='yes'", "readonly='no'"))
    (made / OUTSIDE.name).write_text("from the backup")
    write_checksums(made)
    if legacy:
        make_legacy(made)
    restore(made)
    xml, warnings = read_vm("web").xml, capsys.readouterr().err
    assert not any(word in xml for word in ("outside", "hostdev", "seclabel", "readonly='no'"))
    for part in ("removable media sda", "LUN sdb", "shared directory", "PCI 0000:01:00.0", "<q:"):
        assert part in warnings


def test_image_options_beside_a_stream_are_ignored(made):
    options = made / "vda.copy.qcow.json"
    options.write_text(options.read_text().replace('"1.1"', f'"1.1,data_file={OUTSIDE}"'))
    write_checksums(made)
    restore(made)
    assert (IMAGES / "web-vda.qcow2").exists()


@pytest.mark.parametrize("change", [{"diskName": str(OUTSIDE)}, {"diskFormat": "vmdk"}])
def test_a_stream_cannot_choose_the_file_that_is_created(made, change):
    stream = made / "vda.copy.data"
    data = stream.read_bytes()
    end = 40 + int(data[22:38], 16)
    header = json.dumps(json.loads(data[40:end]) | change).encode()
    stream.write_bytes(b"meta %016x %016x\r\n" % (0, len(header)) + header + data[end:])
    write_checksums(made)
    with pytest.raises(UnsafeBackupError, match="its header"):
        restore(made)


@pytest.mark.parametrize("option", ["backing_fmt=raw,backing_file", "data_file"])
def test_an_image_cannot_name_another_file(made, tmp_path, option):
    other = tmp_path / "other"
    other.write_bytes(bytes(512))
    run(["qemu-img", "create", "-f", "qcow2", "-o", f"{option}={other}", made / "vda.qcow2", "1M"])
    with pytest.raises(UnsafeBackupError, match="backing file or an external data file"):
        restore(made)


@pytest.mark.parametrize("name", ["vda.copy.data", "sda.medium", "vmconfig.copy.xml"])
@pytest.mark.parametrize("create", [lambda path: path.symlink_to("/etc/passwd"), os.mkfifo])
def test_only_regular_files_are_read(tmp_path, name, create):
    made = tmp_path / "vm/web/20260301T030000Z"
    made.mkdir(parents=True)
    create(made / name)
    with pytest.raises(UnsafeBackupError, match="not a regular file"):
        restore(made)


def test_the_firmware_archive_cannot_choose_its_files(made):
    with tarfile.open(made / files.FIRMWARE_STATE, "w") as archive:
        archive.addfile(tarfile.TarInfo(f"../../../../..{OUTSIDE}"), io.BytesIO())
    write_checksums(made)
    with pytest.raises(SlipwayError, match="unexpected member"):
        restore(made)


def test_a_target_is_not_a_path(made):
    path = made / "vmconfig.copy.xml"
    path.write_text(path.read_text().replace("dev='vda'", f"dev='../../../..{OUTSIDE}'"))
    write_checksums(made)
    with pytest.raises(SlipwayError, match="a drive with the target"):
        restore(made)


def test_a_backup_follows_no_link_out_of_its_target(tmp_path):
    define("web", DISK)
    other = tmp_path / "other"
    other.mkdir()
    (tmp_path / "place/vm").mkdir(parents=True)
    (tmp_path / "place/vm/web").symlink_to(other)
    (problem,) = executor.back_up_guests(["web"], tmp_path / "place", KEEP_ONE)
    assert "a symbolic link leads out" in problem and list(other.iterdir()) == []
