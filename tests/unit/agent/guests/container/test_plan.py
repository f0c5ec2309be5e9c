"""Plans for containers: pure, one command for each action, and what takes it back."""

from __future__ import annotations

import io
import tarfile
from ipaddress import ip_interface
from pathlib import Path

import pytest

from agent.core.command_plan import Command, command, format_plan, run_plan
from agent.core.errors import CommandFailed, ContainerError
from agent.core.sizes import parse_size
from agent.guest_model.lxc import config
from agent.guest_model.lxc.model import (
    ContainerMetadata,
    ContainerNetwork,
    ContainerSpec,
    check_name,
    check_snapshot_name,
    parse_addresses,
    parse_cores,
    parse_gateways,
)
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guests.container import plan, rootfs
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs

LVM = LvmThin(volume_group="slipway", thin_pool="data")
ZFS = Zfs(dataset="rpool/guests")
BTRFS = Directory(path=Path("/srv/guests"))
STORAGES: tuple[GuestStorage, ...] = (LVM, ZFS, BTRFS)
NETWORK = ContainerNetwork("vmbr0", "00:16:3e:00:00:01")
FIXED = ContainerNetwork(
    "vmbr0",
    "00:16:3e:00:00:01",
    (ip_interface("192.0.2.10/24"), ip_interface("2001:db8::10/64")),
    ("192.0.2.1", "2001:db8::1"),
    ("192.0.2.53",),
)
WEB = ContainerSpec("web", NETWORK, memory_bytes=256 << 20, cores=0.5, start_at_boot=True)
TEMPLATE = Path("/var/lib/slipway/templates/debian/13/amd64.tar.zst")


def record(storage: GuestStorage) -> ContainerMetadata:
    return ContainerMetadata(storage=storage, disk_bytes=1 << 30, template="debian/13/amd64")


def seen(storage: GuestStorage, **values: object) -> plan.ContainerState:
    text = config.render_config(WEB, ContainerVolumes(storage)["web"].lxc_source)
    plain = plan.ContainerState("web", record(storage), text, "STOPPED", ("old", "new"))
    return plan.ContainerState(**{**plain.__dict__, **values})


def lines(commands: tuple[Command, ...]) -> list[str]:
    return [" ".join(each.argv) for each in commands]


@pytest.mark.parametrize("storage", STORAGES, ids=lambda storage: storage.kind)
def test_create_runs_nothing_that_is_not_taken_back(storage: GuestStorage) -> None:
    commands = plan.plan_create(WEB, record(storage), ContainerVolumes(storage), TEMPLATE)
    assert commands[1].undo[-1] == "/var/lib/lxc/web"
    makers = [each for each in commands if each.argv[:2] in (("zfs", "create"),)]
    makers += [each for each in commands if each.argv[0] in ("lvcreate", "mount")]
    makers += [each for each in commands if each.argv[:3] == ("btrfs", "subvolume", "create")]
    assert makers
    assert all(each.undo for each in makers)
    # LXC sees the container only when it is complete.
    assert commands[-1].argv[-1] == "/var/lib/lxc/web/config"


def test_lvm_commands() -> None:
    ignore = "--config activation/thin_pool_autoextend_threshold=100"
    found = lines(plan.plan_create(WEB, record(LVM), ContainerVolumes(LVM), TEMPLATE))
    assert (
        "lvcreate --name container-web --addtag THIS-RUN --yes --wipesignatures y "
        f"{ignore} --thin --virtualsize 1073741824b slipway/data"
    ) in found
    assert found.index("umount /var/lib/lxc/web/rootfs") == len(found) - 2
    assert lines(plan.plan_rollback(seen(LVM), "old", ContainerVolumes(LVM))) == [
        "lvrename slipway container-web container-web+old",
        f"lvcreate --name container-web --addtag THIS-RUN {ignore} --snapshot "
        "--setactivationskip n slipway/container-web.old",
        "lvremove --yes slipway/container-web+old",
        f": grow /dev/slipway/container-web if it has under {1 << 30} bytes",
    ]
    assert lines(plan.plan_delete(seen(LVM), ContainerVolumes(LVM)))[0] == (
        "lvremove --yes slipway/container-web slipway/container-web.old slipway/container-web.new"
    )


def test_zfs_commands() -> None:
    assert lines(plan.plan_rollback(seen(ZFS), "new", ContainerVolumes(ZFS))) == [
        "zfs rollback -r rpool/guests/container-web@new"
    ]
    with pytest.raises(ContainerError, match="newer are: new"):
        plan.plan_rollback(seen(ZFS), "old", ContainerVolumes(ZFS))
    container = ContainerSpec("copy", NETWORK, 0, 0)
    found = lines(plan.plan_clone(seen(ZFS), container, ContainerVolumes(ZFS), linked=True))
    snapshot = "rpool/guests/container-web@slipway-clone-copy"
    assert f"zfs snapshot -o slipway:run=THIS-RUN {snapshot}" in found
    assert f"zfs destroy -d {snapshot}" in found
    quota = "zfs set refquota=1073741824 rpool/guests/container-{}"
    assert quota.format("copy") in found
    # Near its quota ZFS is slow: it comes when the files are there.
    made = lines(plan.plan_create(WEB, record(ZFS), ContainerVolumes(ZFS), TEMPLATE))
    unpacked = [number for number, line in enumerate(made) if " tar " in line]
    assert made.index(quota.format("web")) > max(unpacked)


def test_btrfs_commands() -> None:
    found = lines(plan.plan_create(WEB, record(BTRFS), ContainerVolumes(BTRFS), TEMPLATE))
    assert "btrfs quota enable --simple /srv/guests" in found
    assert "btrfs qgroup limit 1073741824 /srv/guests/container-web" in found
    counted = lines(
        plan.plan_create(WEB, record(BTRFS), ContainerVolumes(BTRFS, quota=True), TEMPLATE)
    )
    assert not [line for line in counted if "quota enable" in line]


def test_a_group_without_a_thin_pool() -> None:
    thick = LvmThin(volume_group="slipway")
    volumes = ContainerVolumes(thick)
    found = lines(plan.plan_create(WEB, record(thick), volumes, TEMPLATE))
    assert any("--size 1073741824b slipway" in line for line in found)
    with pytest.raises(ContainerError, match="snapshots need a thin pool"):
        plan.plan_snapshot(seen(thick), "x", volumes)
    copy = ContainerSpec("copy", NETWORK, 0, 0)
    with pytest.raises(ContainerError, match="linked clones need a thin pool"):
        plan.plan_clone(seen(thick), copy, volumes, linked=True)
    with pytest.raises(ContainerError, match="cannot copy a disk that is in use"):
        plan.plan_clone(seen(thick, state="RUNNING"), copy, volumes, linked=False)
    assert lines(plan.plan_clone(seen(thick), copy, volumes, linked=False))


@pytest.mark.parametrize("storage", STORAGES, ids=lambda storage: storage.kind)
def test_what_runs_is_not_taken_away(storage: GuestStorage) -> None:
    volumes = ContainerVolumes(storage)
    running = seen(storage, state="RUNNING")
    with pytest.raises(ContainerError, match="the container web is running"):
        plan.plan_delete(running, volumes)
    with pytest.raises(ContainerError, match="the container web is running"):
        plan.plan_rollback(running, "new", volumes)
    for state in ("FROZEN", "STARTING", "ABORTING"):
        with pytest.raises(ContainerError, match=f"is not stopped but {state}"):
            plan.plan_delete(seen(storage, state=state), volumes)
    with pytest.raises(ContainerError, match="has no snapshot other") as caught:
        plan.plan_rollback(running, "other", volumes)
    assert "old, new" in str(caught.value)
    with pytest.raises(ContainerError, match="already has a snapshot new"):
        plan.plan_snapshot(running, "new", volumes)
    assert plan.plan_snapshot(running, "newest", volumes)


@pytest.mark.parametrize("storage", STORAGES, ids=lambda storage: storage.kind)
def test_what_is_removed_is_asked_in_the_same_moment(storage: GuestStorage) -> None:
    """Somebody may have started the container, or given its name to another disk."""
    disk, folder = plan.plan_delete(seen(storage, disk="its-own-name"), ContainerVolumes(storage))
    assert [precondition.contains for precondition in disk.preconditions] == [
        "STOPPED",
        "its-own-name",
    ]
    assert [precondition.contains for precondition in folder.preconditions] == ["STOPPED"]
    first = plan.plan_rollback(seen(storage), "new", ContainerVolumes(storage))[0]
    assert first.preconditions[0].contains == "STOPPED"


@pytest.mark.parametrize("storage", (LVM, BTRFS), ids=lambda storage: storage.kind)
def test_an_interrupted_rollback_is_ended_first(storage: GuestStorage) -> None:
    volumes = ContainerVolumes(storage)
    lost = plan.plan_rollback(seen(storage, aside=True, has_disk=False), "new", volumes)
    assert lost[0].argv == lost[1].undo
    replaced = plan.plan_rollback(seen(storage, aside=True), "new", volumes)
    assert (
        replaced[0].argv == [each for each in replaced if each.final][-1].argv != replaced[1].argv
    )
    assert (
        plan.plan_delete(seen(storage, aside=True, has_disk=False), volumes)[0].argv == lost[0].argv
    )


def test_what_an_interrupted_create_left_can_be_removed() -> None:
    left = seen(LVM, state="INCOMPLETE", snapshots=(), has_disk=False)
    assert lines(plan.plan_delete(left, ContainerVolumes(LVM))) == [
        "rm --recursive --force --one-file-system /var/lib/lxc/web"
    ]


def test_configuration_and_clone() -> None:
    text = config.render_config(WEB, "lvm:/dev/slipway/container-web")
    values = config.parse_config_values(text)
    assert values["lxc.idmap"] == ("u 0 1000000000 65536", "g 0 1000000000 65536")
    assert values["lxc.cgroup2.cpu.max"] == ("50000 100000",)
    assert values["lxc.start.auto"] == ("1",)
    changed = text + "lxc.mount.entry = /srv srv none bind 0 0\n"
    cloned = config.parse_config_values(config.make_clone_config(changed, "copy", "dir:/x", FIXED))
    assert cloned["lxc.uts.name"] == ("copy",)
    assert cloned["lxc.rootfs.path"] == ("dir:/x",)
    assert cloned["lxc.net.0.ipv6.address"] == ("2001:db8::10/64",)
    assert cloned["lxc.net.0.ipv4.gateway"] == ("192.0.2.1",)
    assert cloned["lxc.mount.entry"] == values.get("lxc.mount.entry", ()) + (
        "/srv srv none bind 0 0",
    )
    back = config.parse_config_values(
        config.make_clone_config(config.render_config(WEB, "dir:/x"), "again", "dir:/y", NETWORK)
    )
    assert "lxc.net.0.ipv4.address" not in back


def test_files_of_the_guest() -> None:
    archive = rootfs.plan_write_host_settings(ContainerSpec("web", FIXED, 0, 0), Path("/rootfs"))
    assert isinstance(archive.input, bytes)
    with tarfile.open(fileobj=io.BytesIO(archive.input)) as files:
        members = {member.name: member for member in files.getmembers()}
        network = files.extractfile("etc/systemd/network/05-slipway.network")
        assert network is not None
        text = network.read().decode()
    assert "Address=192.0.2.10/24\nAddress=2001:db8::10/64\nGateway=192.0.2.1\n" in text
    assert "DHCP=yes" not in text
    assert set(members) >= {"etc/hostname", "etc/machine-id", "etc/resolv.conf"}
    assert archive.argv[0] == "unshare"
    assert "etc/resolv.conf" not in rootfs.render_identity_files(WEB)


def test_a_failure_takes_back_what_was_done() -> None:
    ran: list[str] = []

    def runner(argv: tuple[str, ...], **_: object) -> None:
        ran.append(" ".join(argv))
        if argv == ("third",):
            raise CommandFailed(argv, 1, "no")

    commands = (
        command("first", undo=("undo", "first")),
        command("second"),
        command("third", undo=("undo", "third")),
        command("fourth", undo=("undo", "fourth")),
    )
    with pytest.raises(CommandFailed):
        run_plan(commands, runner)
    assert ran == ["first", "second", "third", "undo third", "undo first"]


def test_explain_can_be_read() -> None:
    text = format_plan(plan.plan_create(WEB, record(LVM), ContainerVolumes(LVM), TEMPLATE))
    assert "lvcreate" in text and "<<'END'" in text and "#   web" in text


@pytest.mark.parametrize("name", ["", "-a", "a-", "A", "a_b", "a.b", "../x", "x" * 64, "a b"])
def test_names_that_are_refused(name: str) -> None:
    with pytest.raises(ContainerError, match="invalid (container|snapshot) name"):
        check_name(name)


def test_names() -> None:
    assert check_name("web-1") == "web-1"
    assert check_snapshot_name("before_update") == "before_update"
    for label in ("", "a.b", "a@b", "a/b", "slipway-clone-x"):
        with pytest.raises(ContainerError, match="invalid (container|snapshot) name"):
            check_snapshot_name(label)


def test_sizes() -> None:
    assert parse_size("512M", 1) == parse_size("0.5g", 1) == 512 << 20
    assert parse_size("1.0001K", 1) % 512 == 0
    for text in ("512", "M", "-1G", "1X", "1e3G", "", "nanG"):
        with pytest.raises(ContainerError, match="invalid size"):
            parse_size(text, 1)
    with pytest.raises(ContainerError, match="too small"):
        parse_size("1M", 16 << 20)
    with pytest.raises(ContainerError, match="too large"):
        parse_size("9999999T", 1)
    assert parse_cores("1.5") == 1.5
    for text in ("0", "-1", "nan", "x", "inf"):
        with pytest.raises(ContainerError, match="invalid number of cores"):
            parse_cores(text)


def test_addresses() -> None:
    own = parse_addresses(["192.0.2.10/24", "2001:db8::10/64"])
    assert [str(each) for each in own] == ["192.0.2.10/24", "2001:db8::10/64"]
    assert parse_addresses([]) == parse_addresses(["dhcp"]) == ()
    assert parse_gateways(["192.0.2.1", "fe80::1"], own) == ("192.0.2.1", "fe80::1")
    for texts, problem in (
        (["192.0.2.10"], "address with its prefix"),
        (["192.0.2.300/24"], "invalid IP address:"),
        (["192.0.2.10/24", "dhcp"], "cannot be combined"),
        (["192.0.2.10/24", "192.0.2.11/24"], "at most"),
        (["224.0.0.1/24"], "invalid IP address for a container"),
    ):
        with pytest.raises(ContainerError) as caught:
            parse_addresses(texts)
        assert problem in str(caught.value)
    assert parse_gateways(["198.51.100.1"], own) == ("198.51.100.1",)
    for gateway in ("224.0.0.1", "x", "192.0.2.10"):
        with pytest.raises(ContainerError, match="gateway|invalid IP address"):
            parse_gateways([gateway], own)


@pytest.mark.parametrize("zone", ["eth0", "eth0\nlxc.start.order = 1\n#"])
def test_an_ipv6_zone_cannot_add_lines_to_the_configuration(zone: str) -> None:
    with pytest.raises(ContainerError, match="has a zone"):
        parse_addresses([f"2001:db8::10%{zone}/64"])
    with pytest.raises(ContainerError, match="has a zone"):
        parse_gateways([f"fe80::1%{zone}"], ())


def test_a_snapshot_cannot_have_a_name_that_replication_prunes() -> None:
    with pytest.raises(ContainerError, match="reserved for replication"):
        check_snapshot_name("syncoid_mine")
