"""Declared storages: their files, libvirt's definitions of them, and what is run for them."""

from __future__ import annotations

import socket
import stat
from dataclasses import astuple
from itertools import islice
from pathlib import Path
from xml.etree import ElementTree

import libvirt
import pytest
from pydantic import TypeAdapter

from agent.core.command_plan import command
from agent.core.errors import SlipwayError
from agent.core.operation import apply_plan
from agent.core.process import ProcessResult, run
from agent.guest_model.disk_locations import is_storage_used_by_vm, list_vm_disks
from agent.node.storage import MOUNTS, Directory, Zfs, pool_xml
from agent.storage import plan, reachability, registry, thin
from agent.storage.images import UNITS, mount_unit_name
from agent.storage.model import (
    Gluster,
    Iscsi,
    Lvm,
    Nfs,
    Rbd,
    Smb,
    Storage,
    ThinPool,
    ZfsIscsi,
    secret_id,
)
from agent.storage.mounts import is_unmounted_storage, read_mount_sources
from agent.storage.plan import PoolState, secret_xml
from tests.unit.agent.domain_xml import machine
from tests.unit.agent.own_node import ACTIVE, install, own_folders

TARGET = "iqn.2026-11.org.example:disks"
STORAGES: dict[str, Storage] = {
    "dir": Directory(path=Path("/srv/disks")),
    "vg": Lvm(volume_group="shared"),
    "thin": ThinPool(volume_group="fast", thin_pool="data"),
    "tank": Zfs(dataset="tank/guests"),
    "nas": Nfs(server="192.0.2.9", export="/export/guests", version="4.2"),
    "share": Smb(server="nas.example.org", share="guests", username="node", domain="LAB"),
    "san": Iscsi(portal="192.0.2.9", target=TARGET, username="node"),
    "ceph": Rbd(monitors=("192.0.2.1", "192.0.2.2"), pool="guests", username="node"),
    "brick": Gluster(servers=("192.0.2.1", "192.0.2.2"), volume="guests"),
}
NAMES = list(STORAGES)


@pytest.mark.parametrize("name", NAMES)
def test_a_storage_is_kept_as_it_was_declared(name: str, tmp_path: Path) -> None:
    registry.save(name, STORAGES[name], "geheim", tmp_path)
    assert registry.load(tmp_path) == {name: STORAGES[name]}
    secret = registry.secret_path(name, tmp_path)
    assert stat.S_IMODE(secret.stat().st_mode) == 0o600
    assert "geheim" not in registry.config_path(name, tmp_path).read_text()
    registry.delete_storage_config(name, tmp_path)
    assert list(tmp_path.iterdir()) == []


def test_a_file_that_is_not_valid_is_named(tmp_path: Path) -> None:
    (tmp_path / "nas.toml").write_text('kind = "nfs"\nserver = "a b"\nexport = "/x"\n')
    with pytest.raises(SlipwayError, match="nas.toml: the storage is not valid"):
        registry.load(tmp_path)


@pytest.mark.parametrize(
    "values",
    [
        {"kind": "nfs", "server": "-o", "export": "/x"},
        {"kind": "nfs", "server": "nas", "export": "x"},
        {"kind": "smb", "server": "nas", "share": "a,uid=0"},
        {"kind": "smb", "server": "nas", "share": "a", "username": "x,y"},
        {"kind": "iscsi", "portal": "nas", "target": TARGET, "port": 0},
        {"kind": "lvm", "volume_group": "--all"},
    ],
)
def test_values_that_a_tool_would_take_for_something_else(values: dict[str, object]) -> None:
    adapter: TypeAdapter[Storage] = TypeAdapter(Storage)
    with pytest.raises(ValueError):
        adapter.validate_python(values)


@pytest.mark.parametrize(
    ("name", "kind", "parts"),
    [
        ("dir", "dir", ["<path>/srv/disks</path>"]),
        ("vg", "logical", ["<name>shared</name>"]),
        ("thin", "dir", ["<path>/var/lib/slipway/storages/thin</path>"]),
        ("tank", "zfs", ["<name>tank/guests</name>"]),
        (
            "nas",
            "netfs",
            [
                '<host name="192.0.2.9" />',
                '<dir path="/export/guests" />',
                '<protocol ver="4.2" />',
                "<path>/var/lib/slipway/storages/nas</path>",
            ],
        ),
        ("share", "dir", ["<path>/var/lib/slipway/storages/share</path>"]),
        ("san", "iscsi", ['<host name="192.0.2.9" port="3260" />', f'<device path="{TARGET}" />']),
        (
            "ceph",
            "rbd",
            [
                '<host name="192.0.2.1" />',
                '<host name="192.0.2.2" />',
                "<name>guests</name>",
                '<auth type="ceph" username="node">',
                f'<secret uuid="{secret_id("ceph")}" />',
            ],
        ),
        ("brick", "gluster", ['<host name="192.0.2.2" />', "<name>guests</name>"]),
    ],
)
def test_libvirts_pool(name: str, kind: str, parts: list[str]) -> None:
    xml = pool_xml(name, STORAGES[name], "192.0.2.2")
    assert xml.startswith(f'<pool type="{kind}">\n  <name>{name}</name>\n')
    for part in parts:
        assert part in xml


@pytest.mark.parametrize("name", NAMES)
def test_libvirt_understands_pool_and_secret(name: str, tmp_path: Path) -> None:
    node = libvirt.open("test:///default")
    xml = pool_xml(name, STORAGES[name])
    node.storagePoolDefineXML(xml, libvirt.VIR_STORAGE_POOL_DEFINE_VALIDATE)
    if secret := secret_xml(name, STORAGES[name]):
        path = tmp_path / "secret.xml"
        path.write_text(secret)
        run(["virt-xml-validate", path, "secret"])


def lines(name: str, state: PoolState = PoolState(), server: str = "192.0.2.9") -> list[str]:
    return [" ".join(step.argv) for step in plan.plan_connect(name, STORAGES[name], state, server)]


def test_a_local_storage_starts_with_libvirt_and_one_with_a_server_does_not() -> None:
    define, start = "virsh pool-define /dev/stdin", "virsh pool-start"
    assert lines("vg") == [define, f"{start} vg", "virsh pool-autostart vg"]
    folder = "mkdir -p /var/lib/slipway/storages/nas"
    assert lines("nas") == [folder, define, f"{start} nas"]


def test_an_active_pool_is_not_started_again() -> None:
    assert not any(
        "pool-start" in line for line in lines("nas", PoolState(defined=True, active=True))
    )


def test_a_share_that_is_only_a_folder_is_mounted_below_its_pool() -> None:
    said = [line.split()[:2] for line in lines("share", PoolState(defined=True, active=True))]
    assert said[1:] == [
        ["virsh", "pool-destroy"],
        ["mount", "-t"],
        ["virsh", "pool-define"],
        ["virsh", "pool-start"],
    ]


def test_only_what_the_node_mounts_is_taken_for_its_folder(tmp_path: Path) -> None:
    table = tmp_path / "mounts"
    table.write_text("proc /proc proc rw 0 0\n")
    assert is_unmounted_storage("share", STORAGES["share"], table)
    assert is_unmounted_storage("thin", STORAGES["thin"], table)
    assert not is_unmounted_storage("nas", STORAGES["nas"], table)
    table.write_text("//nas/guests /var/lib/slipway/storages/share cifs rw 0 0\n")
    assert not is_unmounted_storage("share", STORAGES["share"], table)


def test_the_password_of_a_share_is_in_no_argument() -> None:
    mount = list(plan.plan_connect("share", STORAGES["share"], PoolState(), ""))[1]
    assert mount.argv[-2:] == ("//nas.example.org/guests", "/var/lib/slipway/storages/share")
    assert mount.argv[:4] == ("mount", "-t", "cifs", "-o")
    assert mount.env == {"PASSWD_FILE": "/etc/slipway/storages/share.secret"}
    assert "username=node,domain=LAB" in mount.argv[4]
    assert "mount" not in {line.split()[0] for line in lines("share", PoolState(mounted=True))}


def test_secrets_go_to_libvirt_by_file() -> None:
    tank = ZfsIscsi(server="nas", host_key="ssh-ed25519 AAAA", dataset="tank/a", target=TARGET)
    for name, storage, plain in (("tank", tank, " --plain"), ("ceph", STORAGES["ceph"], "")):
        file = f"/etc/slipway/storages/{name}.secret"
        steps = islice(plan.plan_connect(name, storage, PoolState(), ""), 2)
        assert [" ".join(step.argv) for step in steps] == [
            "virsh secret-define /dev/stdin",
            f"virsh secret-set-value {secret_id(name)} --file {file}{plain}",
        ]
    assert secret_xml("san", STORAGES["san"]) == ""
    assert secret_xml("share", STORAGES["share"]) == ""


def test_giving_up() -> None:
    used = PoolState(defined=True, active=True, mounted=True)
    share = [" ".join(step.argv) for step in plan.plan_disconnect("share", STORAGES["share"], used)]
    assert share == [
        "virsh pool-destroy share",
        "virsh pool-undefine share",
        "umount /var/lib/slipway/storages/share",
    ]
    # libvirt has unmounted this one.
    nas = [" ".join(step.argv) for step in plan.plan_disconnect("nas", STORAGES["nas"], used)]
    assert nas == ["virsh pool-destroy nas", "virsh pool-undefine nas"]
    ceph = plan.plan_disconnect("ceph", STORAGES["ceph"], PoolState())
    assert [step.argv for step in ceph] == [("virsh", "secret-undefine", secret_id("ceph"))]


@pytest.mark.parametrize(
    ("name", "kind", "source"),
    [
        ("dir", "file", 'file="/srv/disks/a.qcow2"'),
        ("vg", "block", 'dev="/dev/shared/a"'),
        ("thin", "file", 'file="/var/lib/slipway/storages/thin/a.qcow2"'),
        ("tank", "block", 'dev="/dev/zvol/tank/guests/a"'),
        ("nas", "volume", 'pool="nas" volume="a.qcow2"'),
        ("share", "file", 'file="/var/lib/slipway/storages/share/a.qcow2"'),
        ("san", "block", f'dev="/dev/disk/by-path/ip-192.0.2.9:3260-iscsi-{TARGET}-lun-1"'),
        ("ceph", "network", 'protocol="rbd" name="guests/a"'),
        ("brick", "network", 'protocol="gluster" name="guests/a.qcow2"'),
    ],
)
def test_guests_are_known_by_their_disks(name: str, kind: str, source: str) -> None:
    xml = machine(f'<disk type="{kind}"><source {source}/><target dev="vda"/></disk>')
    assert [each for each in NAMES if is_storage_used_by_vm(each, STORAGES[each], xml)] == [name]


def test_any_server_of_several_is_enough(monkeypatch: pytest.MonkeyPatch) -> None:
    asked: list[tuple[str, int]] = []

    def answers(host: str, port: int) -> bool:
        asked.append((host, port))
        return host == "192.0.2.2"

    monkeypatch.setattr(reachability, "_answers", answers)
    assert reachability.find_reachable_server(STORAGES["brick"]) == "192.0.2.2"
    assert asked == [("192.0.2.1", 24007), ("192.0.2.2", 24007)]
    assert reachability.find_reachable_server(STORAGES["nas"]) is None
    assert reachability.find_reachable_server(STORAGES["dir"]) == ""


@pytest.mark.parametrize(
    ("name", "place", "servers"),
    [
        ("dir", "/srv/disks", []),
        ("vg", "shared", []),
        ("thin", "fast/data", []),
        ("tank", "tank/guests", []),
        ("nas", "192.0.2.9:/export/guests", [("192.0.2.9", 2049)]),
        ("share", "//nas.example.org/guests", [("nas.example.org", 445)]),
        ("san", f"192.0.2.9:3260 {TARGET}", [("192.0.2.9", 3260)]),
        (
            "ceph",
            "192.0.2.1,192.0.2.2 guests",
            [("192.0.2.1", 3300), ("192.0.2.1", 6789), ("192.0.2.2", 3300), ("192.0.2.2", 6789)],
        ),
        ("brick", "192.0.2.1,192.0.2.2 guests", [("192.0.2.1", 24007), ("192.0.2.2", 24007)]),
    ],
)
def test_where_a_storage_is(name: str, place: str, servers: list[tuple[str, int]]) -> None:
    assert str(STORAGES[name]) == place
    assert list(reachability.list_servers(STORAGES[name])) == servers


def test_a_server_that_listens_answers() -> None:
    with socket.create_server(("127.0.0.1", 0)) as server:
        port = server.getsockname()[1]
        san = Iscsi(portal="127.0.0.1", port=port, target=TARGET)
        assert reachability.find_reachable_server(san) == "127.0.0.1"
    assert reachability.find_reachable_server(san) is None


@pytest.mark.parametrize("mounted", [True, False])
def test_a_thin_pool_gives_its_mount_up(tmp_path: Path, mounted: bool) -> None:
    with own_folders(tmp_path):
        install("systemctl")
        unit = mount_unit_name(MOUNTS / "thin")
        (UNITS / unit).write_text("[Mount]\n[Install]\nWantedBy=local-fs.target\n")
        apply_plan(
            [command("systemctl", "daemon-reload"), command("systemctl", "enable", "--now", unit)]
        )
        apply_plan(plan.plan_disconnect("thin", STORAGES["thin"], PoolState(mounted=mounted)))
        assert list(ACTIVE.iterdir()) == [] and not list(UNITS.rglob(f"*{unit}"))
        apply_plan(plan.plan_disconnect("thin", STORAGES["thin"], PoolState()))


def test_ceph_is_asked_as_its_own_first_client_unless_another_is_named() -> None:
    assert 'username="admin"' in pool_xml("ceph", Rbd(monitors=("192.0.2.1",), pool="guests"))


def test_spaces_in_what_is_mounted_and_where(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        run(["mount", "--mkdir", "--types", "tmpfs", "old disks", "/etc/our place"])
        assert (
            read_mount_sources(Path("/proc/thread-self/mounts"))[Path("/etc/our place")]
            == "old disks"
        )


def test_the_devices_of_a_target_are_its_own_luns(tmp_path: Path, monkeypatch) -> None:
    monkeypatch.setattr(Iscsi, "device_folder", lambda _: str(tmp_path))
    own = tmp_path / f"ip-192.0.2.9:3260-iscsi-{TARGET}-lun-1"
    for path in (own, tmp_path / f"ip-192.0.2.9:3260-iscsi-{TARGET}2-lun-1"):
        path.touch()
    assert list(STORAGES["san"].devices()) == [own]


def test_libvirt_keeps_a_secret_and_tells_it_nobody() -> None:
    text = secret_xml("ceph", STORAGES["ceph"])
    secret = ElementTree.fromstring(text)
    assert secret.attrib == {"ephemeral": "no", "private": "yes"}
    assert secret.findtext("uuid") == secret_id("ceph")


def test_a_drive_is_a_disk_unless_it_says_otherwise() -> None:
    drive = "<disk {}><source file='/a'/></disk>"
    cdrom = drive.format("device='cdrom'")
    xml = f"<domain><devices>{drive.format('')}{cdrom}</devices></domain>"
    assert [each.disk for each in list_vm_disks(xml, {})] == [True, False]


def test_lvm_is_asked_for_bytes_in_json(monkeypatch: pytest.MonkeyPatch) -> None:
    def lvs(argv: list[str]) -> ProcessResult:
        assert " ".join(argv).startswith("lvs --reportformat json --units b --nosuffix --options ")
        return ProcessResult((), 0, '{"report": [{"lv": []}]}', "")

    monkeypatch.setattr(thin, "read_mount_sources", lambda _: {Path("/a"): f"{thin.MAPPER}a-b"})
    monkeypatch.setattr(thin, "run", lvs)
    assert thin.read_mounted_pool_usage() == {}


def test_secrets_have_the_names_that_people_give_them_by() -> None:
    assert [astuple(kind.SECRET)[0] for kind in (Smb, Rbd)] == ["password", "key"]


def test_where_the_installer_leaves_a_storage() -> None:
    assert registry.config_path("nas") == Path("/etc/slipway/storages/nas.toml")
    assert registry.secret_path("nas") == Path("/etc/slipway/storages/nas.secret")
