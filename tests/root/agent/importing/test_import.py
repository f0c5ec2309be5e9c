"""Imports of VMs, with the real libvirt, QEMU and decompressors."""

import gzip
import hashlib
import random
import re
import struct
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.configuration import read_section
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.guest_model import firmware
from agent.guest_model.nics import list_nics
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm
from agent.importing.operations import import_guest
from agent.importing.request import ImportRequest
from agent.network.firewall.section import SECTION as FIREWALL
from agent.node import config, hypervisor
from tests.foreign_guests import PROXMOX_VM, VMX, make_ovf, make_tar, make_vma, make_vma_header
from tests.unit.agent.guests.images.samples import make_image

DISK = random.Random(1).randbytes(300_000).ljust(900_000, b"\0").ljust(1 << 20, b"x")
BACKUP = make_vma(PROXMOX_VM, {"drive-scsi0": DISK})
STREAM = "-osubformat=streamOptimized"


def import_file(path, content=None, **values):
    if content is not None:
        path.write_bytes(content)
    return import_guest(ImportRequest(file=path, **values))


def read_vm(name):
    return Vm(hypervisor.read_definition(name, stored=True))


def read_disks(name, folder):
    contents = []
    for disk in read_vm(name).parts_of(DeviceKind.DISK):
        run(["qemu-img", "convert", "-fqcow2", "-Oraw", disk.source.path, folder / "copy"])
        contents.append((folder / "copy").read_bytes())
    return contents


def compress(path, program, content):
    path.write_bytes(content)
    run(["sh", "-c", f'{program} <"$1" >"$1.packed"', "sh", path])
    return Path(f"{path}.packed").read_bytes()


def assert_rejected(node, path, reason, content=None, **values):
    before = set(node.iterdir()), hypervisor.list_domain_definitions()
    with pytest.raises(SlipwayError, match=reason):
        import_file(path, content, **values)
    assert (set(node.iterdir()), hypervisor.list_domain_definitions()) == before


@pytest.mark.parametrize("program", ["cat", "zstd", "gzip", "lzop"])
def test_backup_is_imported_only_if_it_is_complete(node, tmp_path, program):
    packed = compress(tmp_path / "a", program, BACKUP)
    for length in (len(packed) // 2, len(packed) - 1):
        assert_rejected(node, tmp_path / "backup", "truncated", packed[:length])
    assert import_file(tmp_path / "backup", packed).name == "shop"
    assert read_disks("shop", tmp_path) == [DISK]
    (vm,) = hypervisor.list_domain_definitions()
    assert (vm.active, vm.autostart) == (False, False)


def test_only_the_request_starts_a_guest_at_boot_or_connects_a_copy(node, tmp_path):
    path, copy = tmp_path / "backup", {"new_identity": True}
    assert any("--start-at-boot" in each for each in import_file(path, BACKUP).warnings)
    import_file(path, name="copy", **copy)
    import_file(path, name="asked", connect=True, start_at_boot=True, **copy)
    assert [x.name for x in hypervisor.list_domain_definitions() if x.autostart] == ["asked"]
    links = [list_nics(read_vm(name))[0].connected for name in ("shop", "copy", "asked")]
    assert links == [True, False, True]


def test_a_vm_keeps_its_firewall_rules(node, tmp_path):
    files = {
        "qemu-server.conf": b"name: guarded\nnet1: virtio,bridge=vmbr0,firewall=1",
        "qemu-server.fw": b"[OPTIONS]\nenable: 1\n[RULES]\nIN ACCEPT -i net1 -p tcp -dport 80",
    }
    assert not import_file(tmp_path / "backup", make_vma_header(files, {})).left_out
    entry = read_section(FIREWALL).guest["guarded"]
    assert entry.enabled and [(x.ports, x.interface) for x in entry.rule] == [(("80",), "net1")]


def test_read_only_disk_is_deleted_with_its_vm(node, tmp_path):
    backup = make_vma("name: web\nvirtio0: disk,ro=1", {"drive-virtio0": DISK})
    import_file(tmp_path / "backup", backup)
    assert len(list(node.iterdir())) == 1
    assert main(["vm", "delete", "web"]) == 0
    assert not list(node.iterdir())


def test_damaged_data_fails_the_checksum_of_the_compression(node, tmp_path):
    packed = bytearray(compress(tmp_path / "a", "zstd", BACKUP))
    packed[200_000] ^= 1
    assert_rejected(node, tmp_path / "backup", "damaged", bytes(packed))


def test_command_lists_what_it_leaves_out_and_a_dry_run_changes_nothing(node, tmp_path, capsys):
    (tmp_path / "backup").write_bytes(BACKUP)
    assert (
        main(["guest", "import", str(tmp_path / "backup"), "--dry-run", "--bridge", "vmbr1"]) == 0
    )
    shown = capsys.readouterr()
    assert 'bridge="vmbr1"' in shown.out and "hostpci0" in shown.err
    assert "hunter2" not in shown.out + shown.err
    assert not any(node.iterdir()) and not hypervisor.list_domain_definitions()


def test_identity_is_never_duplicated(node, tmp_path):
    path = tmp_path / "backup"
    import_file(path, BACKUP)
    assert_rejected(node, path, "named shop already exists")
    assert_rejected(node, path, "already has the MAC", name="other")
    assert_rejected(
        node,
        path,
        "already has the UUID",
        make_vma(PROXMOX_VM.replace(":01,", ":09,"), {}),
        name="other",
    )
    import_file(path, BACKUP, name="copy", new_identity=True)
    assert read_vm("copy").uuid != read_vm("shop").uuid == "11111111-2222-4333-8444-555555555555"
    assert "bc:24:11" not in read_vm("copy").xml


def test_nic_never_lands_in_another_network(node, tmp_path):
    path = tmp_path / "backup"
    assert_rejected(node, path, "--bridge dmz=BRIDGE", make_vma("net0: virtio,bridge=dmz", {}))
    assert_rejected(node, path, "no NIC on 'dnz'", bridges={"dnz": "vmbr1"})
    tagged = make_vma("net0: virtio,bridge=vmbr0,tag=20", {})
    import_file(path, tagged, bridges={"vmbr0.20": "vmbr1"})
    assert "vmbr1" in read_vm("backup").xml and "<vlan" not in read_vm("backup").xml


def list_pci_devices(name):
    """Start the VM, and return the type of each device by its path of slots from the root bus."""
    run(["virsh", "start", "--paused", name])
    found = {}
    tree = run(["virsh", "qemu-monitor-command", "--hmp", name, "info qtree"]).stdout
    slots = {}
    for indent, kind, slot in re.findall(
        r"(?m)^( *)dev: ([\w-]+), id .*\n(?:\1  (?!bus:).*\n)*?\1  addr = ([0-9a-f]+\.\d)",
        tree.replace("\r", ""),
    ):
        slots = {depth: each for depth, each in slots.items() if depth < len(indent)} | {
            len(indent): slot
        }
        found["/".join(slots.values())] = kind
    return found


@pytest.mark.parametrize(
    "machine, bus, bridge1, bridge2, bridge3",
    [
        ("pc-i440fx-99.0", "", "1e.0/", "1f.0/", "05.0/"),
        ("q35", "1e.0/01.0/", "1e.0/02.0/", "1e.0/03.0/", "1e.0/04.0/"),
    ],
)
def test_devices_have_the_pci_addresses_of_proxmox(
    node, tmp_path, machine, bus, bridge1, bridge2, bridge3
):
    disks = dict.fromkeys(("scsi5", "virtio1", "virtio7", "sata2", "ide1"), bytes(1 << 16))
    config = f"machine: {machine}\nscsihw: virtio-scsi-single\nmemory: 64\nagent: 1\n"
    config += "rng0: /dev/urandom\n"
    config += (
        "net0: virtio,bridge=vmbr0\nnet7: e1000,bridge=vmbr0\nide2: a:vm-1-cloudinit,media=cdrom\n"
    )
    config += "".join(f"{key}: volume\n" for key in disks)
    import_file(tmp_path / "a", make_vma(config, {f"drive-{key}": x for key, x in disks.items()}))
    found = list_pci_devices("a")
    expected = {
        f"{bus}12.0": "virtio-net-pci",
        f"{bus}0b.0": "virtio-blk-pci",
        f"{bus}07.0": "ich9-ahci",
        f"{bus}03.0": "virtio-balloon-pci",
        f"{bridge1}02.0": "e1000",
        f"{bridge2}02.0": "virtio-blk-pci",
        f"{bridge3}06.0": "virtio-scsi-pci",
    }
    assert {slot: found.get(slot) for slot in expected} == expected
    # The firmware numbers the buses in the order of their slots, and Linux names NICs after them.
    ports = sorted(slot for slot, kind in found.items() if kind == "pcie-root-port")
    assert ports == ([f"1c.{number}" for number in range(4)] if bus else [])


@pytest.mark.parametrize("controller", ["lsi", "lsi53c810", "pvscsi", "megasas", "virtio-scsi-pci"])
def test_every_scsi_controller_starts(node, tmp_path, controller):
    config = f"scsihw: {controller}\nmemory: 64\nscsi0: a,wwn=0x5000000000000001\nscsi15: b,ro=1"
    import_file(
        tmp_path / "a", make_vma(config, dict.fromkeys(("drive-scsi0", "drive-scsi15"), DISK))
    )
    run(["virsh", "start", "--paused", "a"])


def make_firmware_backup(folder, variables):
    run(["swtpm_setup", "--tpm2", "--tpm-state", f"file://{folder}/tpm"])
    devices = {
        "drive-efidisk0": variables.ljust(4 << 20, b"\0"),
        "drive-tpmstate0-backup": (folder / "tpm").read_bytes(),
    }
    config = (
        "bios: ovmf\nmachine: q35\nefidisk0: a,efitype=4m\ntpmstate0: b,version=v2.0\nmemory: 64\n"
    )
    return make_vma(config + "smbios1: uuid=11111111-2222-4333-8444-555555555555", devices)


def test_uefi_variables_and_tpm_state_are_kept(node, tmp_path, monkeypatch):
    variables = Path("/usr/share/OVMF/OVMF_VARS_4M.ms.fd").read_bytes()
    backup, path = make_firmware_backup(tmp_path, variables), tmp_path / "a"
    leftover = firmware.get_default_nvram_path("a")
    leftover.write_text("of a deleted VM")
    with monkeypatch.context() as patch:
        patch.setattr("agent.guests.vm.definition._define", lambda _: run(["false"]))
        assert_rejected(node, path, "false", backup)
    assert list(firmware.VARIABLES_FOLDER.iterdir()) == [leftover]
    assert not any(firmware.TPM_FOLDER.iterdir())
    result = import_file(path, backup)
    assert result.left_out == () and "cannot load" not in str(result.warnings)
    state = firmware.read_state(read_vm("a"))
    assert state[firmware.VARIABLES] == variables and leftover.read_text() == "of a deleted VM"
    assert state[firmware.TPM_FILES[0]] in (tmp_path / "tpm").read_bytes()
    leftover.unlink()


def test_variables_in_the_old_format_are_converted(node, tmp_path):
    new = Path("/usr/share/OVMF/OVMF_VARS_4M.ms.fd").read_bytes()
    old = bytearray(new[:0xE000].ljust(128 << 10, b"\xff"))
    struct.pack_into("<Q", old, 0x20, len(old))
    struct.pack_into("<I", old, 0x58, 0xE000 - 0x48)
    import_file(tmp_path / "a", make_vma("bios: ovmf\nefidisk0: a", {"drive-efidisk0": bytes(old)}))
    converted = firmware.read_state(read_vm("a"))[firmware.VARIABLES]
    assert len(converted) == len(new) and "KEK".encode("utf-16-le") in converted


def test_tpm_state_that_does_not_load_is_reported(node, tmp_path):
    state = struct.pack("<8s4xII", b"nilmptws", 192, 320).ljust(512, b"x")
    result = import_file(
        tmp_path / "a", make_vma("tpmstate0: a,version=v2.0", {"drive-tpmstate0-backup": state})
    )
    assert "cannot load" in str(result.warnings)


@pytest.fixture
def vmdk(tmp_path):
    return make_image(tmp_path / "made", "vmdk", STREAM, DISK).read_bytes()


def make_ova(file, files):
    files = {"a.ovf": make_ovf("a", file).encode(), **files}
    lines = (f"SHA256({name})= {hashlib.sha256(x).hexdigest()}\n" for name, x in files.items())
    return make_tar({**files, "a.mf": "".join(lines).encode()})


@pytest.mark.parametrize("form", ["plain", "gzip", "chunks", "packed"])
def test_ova_is_imported(node, tmp_path, vmdk, form):
    file, files = {
        "gzip": ('ovf:href="d" ovf:compression="gzip"', {"d": gzip.compress(vmdk)}),
        "chunks": (
            'ovf:href="d" ovf:chunkSize="999"',
            {"d.000000000": vmdk[:999], "d.000000001": vmdk[999:]},
        ),
    }.get(form, ('ovf:href="my%20disk.vmdk"', {"my disk.vmdk": vmdk}))
    ova = make_ova(file, files)
    import_file(tmp_path / "file", gzip.compress(ova) if form == "packed" else ova)
    assert read_disks("a", tmp_path) == [DISK]
    assert [path.name for path in node.iterdir()] == ["a-sda.qcow2"]


def test_damaged_ova_is_rejected(node, tmp_path, vmdk):
    ova, path = make_ova('ovf:href="d"', {"d": vmdk}), tmp_path / "file"
    assert_rejected(node, path, "truncated", ova[:200_000])
    assert_rejected(node, path, "manifest", ova[:200_000] + b"damage" + ova[200_006:])
    assert_rejected(node, path, "missing", make_ova('ovf:href="d"', {}))
    assert_rejected(
        node, path, "truncated|qemu-img", make_ova('ovf:href="d"', {"d": vmdk[:200_192]})
    )
    assert_rejected(
        node, path, "truncated", make_ova('ovf:href="d" ovf:size="1048576"', {"d": DISK[:4096]})
    )


@pytest.mark.parametrize(
    "subformat", ["monolithicFlat", "twoGbMaxExtentSparse", "monolithicSparse"]
)
def test_vmx_is_imported(node, tmp_path, subformat):
    make_image(tmp_path / "disk.vmdk", "vmdk", f"-osubformat={subformat}", DISK)
    import_file(tmp_path / "a.vmx", VMX.encode(), name="a")
    assert read_disks("a", tmp_path) == [DISK]
    run(["virsh", "start", "--paused", "a"])


def test_an_adopted_host_connects_the_nic_to_its_guests_bridge(node, tmp_path, monkeypatch):
    adopted = config.load().model_copy(update={"management_interface": "eth0"})
    monkeypatch.setattr(config, "load", lambda: adopted)
    make_image(tmp_path / "disk.vmdk", "vmdk", "-osubformat=monolithicSparse", DISK)
    import_file(tmp_path / "a.vmx", VMX.encode(), name="a")
    assert "vmbr0" in read_vm("a").xml


def test_source_cannot_name_a_file_of_the_node(node, tmp_path):
    secret, folder = tmp_path / "secret.vmdk", tmp_path / "source"
    secret.write_bytes(DISK)
    folder.mkdir()
    (folder / "link.vmdk").symlink_to(secret)
    (folder / "up").symlink_to(tmp_path)
    for name in (str(secret), "../secret.vmdk", "link.vmdk", "up/secret.vmdk", f"file://{secret}"):
        descriptor = f'# Disk DescriptorFile\nRW 2048 FLAT "{name}" 0\n'.encode()
        for text in (
            make_ovf("a", f'ovf:href="{name}"').encode(),
            VMX.replace("disk.vmdk", name).encode(),
            descriptor,
        ):
            assert_rejected(node, folder / "a", "outside|link", text)
        assert_rejected(
            node, folder / "a", "outside|missing", make_ova('ovf:href="d"', {"d": descriptor})
        )
    run(["qemu-img", "create", "-fqcow2", "-Fraw", "-b", secret, folder / "b"])
    assert_rejected(
        node, folder / "a", "backing", make_ova('ovf:href="d"', {"d": (folder / "b").read_bytes()})
    )


@pytest.mark.parametrize(
    "image_format, program, bus", [("qcow2", "xz", "virtio"), ("vhdx", "cat", "sata")]
)
def test_bare_disk_is_imported(node, tmp_path, image_format, program, bus):
    image = make_image(tmp_path / "made", image_format, content=DISK).read_bytes()
    import_file(tmp_path / "My disk.qcow2.xz", compress(tmp_path / "b", program, image))
    assert read_disks("My-disk", tmp_path) == [DISK]
    assert f"bus='{bus}'" in read_vm("My-disk").xml


@pytest.mark.parametrize(
    "content, reason",
    [
        (PROXMOX_VM.encode(), "vzdump"),
        (b"", "not a disk image"),
        (make_tar({"a": b""}), "neither an OVA"),
    ],
    ids=["configuration", "empty", "tar"],
)
def test_other_files_are_rejected(node, tmp_path, content, reason):
    assert_rejected(node, tmp_path / "a", reason, content)


def test_full_storage_leaves_nothing(node, tmp_path):
    run(["mount", "-t", "tmpfs", "-o", "size=400k", "tmpfs", node])
    try:
        assert_rejected(node, tmp_path / "a", "not enough space", BACKUP)
    finally:
        run(["umount", node])
