"""The parsers keep what a guest needs, name what they leave out, and survive any input."""

import re

import pytest
from hypothesis import given, seed
from hypothesis import strategies as st

from agent.guest_model.cloud_init import read_cloud_init
from agent.guest_model.metadata import read_metadata
from agent.importing import ovf, proxmox_container, proxmox_vm, vmdk, vmx
from agent.importing.model import SourceError
from tests.foreign_guests import PROXMOX_CONTAINER, PROXMOX_VM, VMX, make_ovf, make_ovf_item
from tests.unit.agent.importing.parsers import PARSERS, render, try_parser

AWKWARD = [
    b"",
    b"-1",
    b"9" * 5000,
    b"/etc/passwd",
    b"\0",
    b"\x1b[2J",
    b"&#1;",
    b"<",
    b"\xff",
    b"\n",
    b"1e9",
    b"0",
    "²\ufffe".encode(),
]


def describe(config, *keys):
    return proxmox_vm.describe_vm(config.encode(), {f"drive-{key}": 1 << 20 for key in keys})[0]


@pytest.mark.parametrize("name", PARSERS)
@seed(1)
@given(
    st.lists(
        st.tuples(st.integers(0, 9999), st.sampled_from(AWKWARD) | st.binary(max_size=9)),
        max_size=4,
    )
)
def test_changed_words_give_a_result_or_a_clear_error(name, changes):
    words = re.split(rb"(\w+)", PARSERS[name][1])
    for position, word in changes:
        words[position % len(words)] = word
    try_parser(name, b"".join(words))


@pytest.mark.parametrize("name", ["vm", "container", "vmx", "ovf", "vmdk"])
@pytest.mark.parametrize("encoding", ["utf-8-sig", "utf-16", "windows-1252"])
def test_result_does_not_depend_on_the_editor(name, encoding):
    parse, text = PARSERS[name]
    assert parse(("\n" + text.decode()).replace("\n", " \r\n").encode(encoding)) == parse(text)


@pytest.mark.parametrize(
    "name, declared, actual",
    [
        ("サーバ", "Shift_JIS", "shift_jis"),
        ("表示①", "Shift_JIS", "cp932"),
        ("Büro", "windows-1252", "cp1252"),
        ("Büro", "windows-1252", "utf-8"),
        ("Büro", "windows-1252", "utf-16"),
        ("Büro", "UTF-8", "cp1252"),
        ("Büro", "unknown", "cp1252"),
    ],
)
def test_a_vmx_file_declares_its_code_page(name, declared, actual):
    text = f'.encoding = "{declared}"\r\ndisplayName = "{name}"\r\n'
    assert vmx.parse_settings(text.encode(actual)).take("displayname") == name


def test_a_byte_that_windows_does_not_define_leaves_the_other_text_intact():
    data = b'displayName = "Gr\xf6\xdfe M\xfcller"\nannotation = "\x81"\n'
    assert vmx.parse_settings(data).take("displayname") == "Größe Müller"


def test_proxmox_vm_keeps_its_settings_and_names_the_others():
    vm = describe(PROXMOX_VM, "scsi0")
    assert (vm.cores, vm.memory_mib, vm.smbios) == (2, 512, {"serial": "ABC 123"})
    assert (vm.cpu_model, vm.cpu_features["aes"], vm.cpu_features["pcid"]) == ("qemu64", True, True)
    assert vm.left_out == [
        *("the section [before]", "the CPU flag +hv-evmcs", "the medium in ide2"),
        *("scsi3 (the disk is not in the backup)", "args", "hostpci0", "serial1"),
        "scsi0.iothread",
    ]
    metadata = read_metadata(render(vm))
    assert (metadata.description, metadata.tags) == ("The shop: <b>& more</b>", ("prod", "web"))
    assert (metadata.start_order, metadata.start_delay) == (3, 20)


@pytest.mark.parametrize(
    "config, chipset, version",
    [
        ("cores: 1", "i440fx", None),
        ("machine: pc-q35-8.1+pve2.pxe,viommu=intel", "q35", (8, 1)),
        ("ostype: win10", "i440fx", (5, 1)),
        ("ostype: win11\nmachine: q35\nmeta: creation-qemu=9.2.0", "q35", (9, 2)),
        ("ostype: l26\nmachine: q35", "q35", (6, 0)),
        ("ostype: l26\nmachine: q35\nmeta: creation-qemu=6.1.0", "q35", None),
    ],
)
def test_machine_version_follows_the_defaults_of_proxmox(config, chipset, version):
    vm = describe(config)
    assert (vm.chipset, vm.machine_version) == (chipset, version)


def test_legacy_boot_order():
    vm = describe(
        "boot: ndc\nbootdisk: sata1\nsata0: a\nsata1: b\nide2: none,media=cdrom\nnet0: e1000",
        "sata0",
        "sata1",
    )
    assert [each.boot for each in (*vm.nics, *vm.drives)] == [1, 2, 0, 3]


def test_what_is_left_out_is_named_without_tabs():
    vm = describe("cpu: host,flags=+a\tb,x\ty=1")
    assert sorted(vm.left_out) == ["cpu.xy", "the CPU flag +ab"]


def test_cloud_init_is_made_anew_and_its_password_is_not_shown():
    vm = describe(
        "ide2: a:vm-1-cloudinit,media=cdrom\nnet0: virtio=02:00:00:00:00:01\nciuser: me\n"
        "cipassword: $5$salt$hunter2\nsshkeys: ssh-ed25519%20AAAA%0A\ncicustom: user=a:b\n"
        "ipconfig0: ip=192.0.2.5/24,gw=192.0.2.1,ip6=auto"
    )
    definition = render(vm)
    settings = read_cloud_init(definition)
    assert (settings.user, settings.ssh_keys) == ("me", ("ssh-ed25519 AAAA",))
    assert settings.networks["net0"].addresses == ("192.0.2.5/24", "slaac")
    assert vm.left_out == ["cicustom"]
    assert len(definition.copy_root().findall("devices/disk")) == 1
    assert "hunter2" in definition.xml and "hunter2" not in definition.without_secrets().xml


def test_container_keeps_its_vmid_its_swap_and_its_saved_mount_points():
    container = proxmox_container.describe_container(f"{PROXMOX_CONTAINER}swap: 512\n".encode(), 0)
    assert (container.name, container.cpu_limit, container.disk_bytes) == ("mail", 2, 2 << 30)
    assert (container.number, container.swap_mib) == (101, 512)
    assert container.volumes == {"/srv": 1 << 30}
    assert container.left_out == [
        "mp1 (its files are not in the backup)",
        "lxc.mount.entry",
    ]
    assert (
        proxmox_container.describe_container(PROXMOX_CONTAINER.encode(), 8 << 30).disk_bytes
        == 9 << 30
    )


def test_vmx_keeps_what_the_guest_sees():
    vm = vmx.describe_vm(VMX.encode())
    assert (vm.name, vm.cores, vm.sockets, vm.memory_mib) == ("Cafe-server", 4, 2, 128)
    assert vm.uuid == "33221100-5544-7766-8899-aabbccddeeff"
    assert vmx.describe_vm(VMX.replace('"19"', '"11"').encode()).uuid.startswith("00112233-")
    assert (vm.nics[0].model, vm.nics[0].mac) == ("vmxnet3", "00:50:56:00:00:03")
    assert (vm.controllers[0].model, vm.drives[0].address["target"]) == ("vmpvscsi", 1)
    assert vm.left_out == ["the medium in sata0:0", "sound.present"]


def test_disk_moves_to_sata_if_uefi_cannot_boot_from_its_controller():
    vm = vmx.describe_vm(f'{VMX}firmware = "efi"'.encode())
    assert (vm.drives[0].bus, vm.warnings) == (
        "sata",
        ["The disks on the pvscsi controller move to SATA."],
    )


def test_proxmox_vm_is_warned_of_a_controller_that_uefi_cannot_boot_from():
    assert "cannot boot" in str(describe("bios: ovmf\nscsihw: pvscsi\nscsi0: a", "scsi0").warnings)


def test_ovf_uses_the_default_configuration():
    large = make_ovf_item(1, 3, VirtualQuantity=8).replace("<Item>", '<Item ovf:configuration="l">')
    offered = '<Configuration ovf:id="s"/><Configuration ovf:id="l" {}/>'
    options = f"<DeploymentOptionSection>{offered}</DeploymentOptionSection></Envelope>"
    for default, cores in (("", 2), ('ovf:default="true"', 8)):
        text = make_ovf("a", hardware=large).replace("</Envelope>", options.format(default))
        assert ovf.describe_vm(text.encode())[0].cores == cores


def test_ovf_with_several_vms_needs_a_choice():
    text = make_ovf("a")
    system = re.search("<VirtualSystem .*</VirtualSystem>", text, re.DOTALL)[0]
    other = system.replace('"vm"', '"other"').replace(">a<", ">b<")
    text = text.replace(
        system, f"<VirtualSystemCollection>{system}{other}</VirtualSystemCollection>"
    )
    with pytest.raises(SourceError, match="'vm', 'other'"):
        ovf.describe_vm(text.encode())
    assert ovf.describe_vm(text.encode(), "other")[0].name == "b"


@pytest.mark.parametrize(
    "parse, data, reason",
    [
        (ovf.parse_xml, b'<!DOCTYPE a [<!ENTITY b SYSTEM "/etc/passwd">]><Envelope/>', "DOCTYPE"),
        (ovf.parse_xml, b"<a>" * 100, "nested"),
        (ovf.parse_xml, b" " * (5 << 20), "larger than 4 MiB"),
        (vmdk.parse_descriptor, b'parentCID=1234\nRW 8 SPARSE "a"', "snapshot"),
        (vmdk.parse_descriptor, b'RW 8 VMFSRDM "a"', "unsupported"),
        (describe, "", "empty"),
        (describe, "bios: uefi", "neither seabios nor ovmf"),
        (vmx.describe_vm, VMX.encode()[:-4], "truncated"),
    ],
    ids=lambda value: value[:20] if isinstance(value, str) else "",
)
def test_unsafe_input_is_rejected(parse, data, reason):
    with pytest.raises(SourceError, match=reason):
        parse(data)


@pytest.mark.parametrize(
    ("system", "bus", "has_hyperv"),
    [
        ("winXPPro", "ide", False),
        ("winNetStandard-64", "ide", False),
        ("longhorn-64", "sata", False),
        ("windows2019srv-64", "sata", True),
        ("darwin19-64", "sata", False),
    ],
)
def test_windows_gets_hardware_that_its_version_can_use(system, bus, has_hyperv):
    text = VMX.replace("debian12-64", system).replace("pvscsi", "lsilogic")
    root = render(vmx.describe_vm(text.encode()), has_kvm=True).root
    assert root.find("devices/disk[@device='disk']/target").get("bus") == bus
    assert (root.find("features/hyperv") is not None) == has_hyperv
    assert root.find("devices/video/model").get("type") != "none"
    assert bus == "ide" or len(root.findall("devices/controller[@model='pcie-root-port']")) > 8


def test_a_vm_that_loses_its_gpu_gets_a_display():
    vm = describe("vga: none\nhostpci0: 0000:01:00,x-vga=1\n")
    assert render(vm).root.find("devices/video/model").get("type") == "vga"


@pytest.mark.parametrize(
    ("lines", "nesting"),
    [("unprivileged: 1\nfeatures: nesting=1", True), ("unprivileged: 1", False), ("", True)],
)
def test_a_container_keeps_its_nesting(lines, nesting):
    config = f"hostname: mail\n{lines}\n".encode()
    assert proxmox_container.describe_container(config, 0).nesting is nesting
