"""Storages are taken into use and given up, by libvirt's own daemon."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import count
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node import hypervisor
from agent.node.storage import MOUNTS, Directory
from agent.storage import connection, plan, registry, states, usage
from agent.storage.model import Lvm, Nfs, ThinPool
from agent.storage.thin import ThinUsage
from tests.accidents.tools import Accident, slipway
from tests.unit.agent.own_node import define, install, libvirt, own_folders, own_network

DISK = """<disk type='{0}' device='disk'><driver name='qemu' type='raw'/>
<source {1}/><target dev='{2}'/></disk>"""


@pytest.fixture(scope="module")
def node(tmp_path_factory: pytest.TempPathFactory) -> Iterator[None]:
    with own_folders(tmp_path_factory.mktemp("node")), libvirt():
        yield


@pytest.fixture
def disks(node: None, tmp_path: Path) -> Iterator[Path]:
    """The folder of the storage `disks`, which is in use and has one disk."""
    registry.save("disks", Directory(path=tmp_path), "")
    connection.connect_storage("disks", registry.load()["disks"])
    run(["virsh", "vol-create-as", "disks", "web", "1M"])
    yield tmp_path
    for name in run(["virsh", "list", "--all", "--name"]).stdout.split():
        run(["virsh", "undefine", name])
    if "disks" in registry.load():
        connection.disconnect_storage("disks", registry.load()["disks"])
        registry.delete_storage_config("disks")


def test_a_storage_in_use_is_there_after_a_start_of_the_node(disks: Path) -> None:
    assert hypervisor.list_pool_problems("disks") == ()
    assert connection.list_inactive_storages() == () and connection.connect_all() == {}
    run(["virsh", "pool-destroy", "disks"])
    assert connection.list_inactive_storages() == ("disks",)
    assert connection.connect_all() == {}
    assert hypervisor.list_pool_problems("disks") == ()


@pytest.mark.parametrize("kind", ["volume", "file"])
def test_a_storage_is_not_taken_from_under_its_only_guest(disks: Path, kind: str) -> None:
    source = "pool='disks' volume='web'" if kind == "volume" else f"file='{disks}/web'"
    define("other")
    define("web", DISK.format(kind, source, "vda"))
    storage = registry.load()["disks"]
    with pytest.raises(SlipwayError, match="these guests have disks on it: web\n"):
        connection.disconnect_storage("disks", storage)
    assert hypervisor.list_pool_problems("disks") == ()
    run(["virsh", "undefine", "web"])
    connection.disconnect_storage("disks", storage)
    assert "disks" not in hypervisor.read_pool_states()
    assert (disks / "web").stat().st_size == 1 << 20


def test_a_storage_that_cannot_be_used_is_not_declared(
    node: None, tmp_path: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    """A guest waits for it already."""
    (tmp_path / "file").touch()
    define("web", DISK.format("file", f"file='{tmp_path}/file/web'", "vda"))
    words = ["storage", "create", "directory", "more", "--path", f"{tmp_path}/file"]
    assert main(words) == 1
    run(["virsh", "undefine", "web"])
    assert "mkdir -p" in capsys.readouterr().err
    assert registry.load() == {} and "more" not in hypervisor.read_pool_states()


def test_a_pool_that_does_not_start_is_taken_back(node: None) -> None:
    assert main(["storage", "create", "lvm", "more", "--volume-group", "missing"]) == 1
    assert registry.load() == {} and "more" not in hypervisor.read_pool_states()


def test_a_storage_can_be_added_and_removed_after_power_cuts(node: None, tmp_path: Path) -> None:
    """After each program that a command runs; what is on the storage stays."""
    (tmp_path / "disk").write_text("data")
    adding = ("storage", "create", "directory", "more", "--path", str(tmp_path))
    removing = ("storage", "delete", "more")
    for words in (adding, removing):
        for number in count():
            if words == removing:
                assert main(adding) == 0
            ended = slipway(words, Accident(number, "cut after"))
            if "more" in registry.load():
                assert main(removing) == 0
            assert "more" not in hypervisor.read_pool_states()
            assert (tmp_path / "disk").read_text() == "data"
            if not ended.happened:
                break
        assert number > 1


def test_what_would_be_done_is_only_told(disks: Path, capsys: pytest.CaptureFixture[str]) -> None:
    storage = registry.load()["disks"]
    print(*connection.disconnect_storage("disks", storage, dry_run=True).commands, sep="\n")
    assert capsys.readouterr().out.splitlines() == [
        "virsh pool-destroy disks",
        "virsh pool-undefine disks",
    ]
    print(*connection.connect_storage("more", storage, dry_run=True).commands, sep="\n")
    assert "virsh pool-start more" in capsys.readouterr().out
    assert set(hypervisor.read_pool_states()) == {"disks"}


def test_one_server_that_is_away_keeps_no_other_storage_out_of_use(disks: Path) -> None:
    run(["virsh", "pool-destroy", "disks"])
    registry.save("away", Nfs(server="127.0.0.1", export="/guests"), "")
    try:
        # This machine may have a server of NFS.
        with own_network():
            assert connection.connect_all() == {"away": "no server of 127.0.0.1:/guests answers"}
        assert hypervisor.read_pool_states() == {"disks": True}
    finally:
        registry.delete_storage_config("away")


def test_guests_that_waited_for_their_storage_start(
    disks: Path, capsys: pytest.CaptureFixture[str]
) -> None:
    for name, source in (("web", f"file='{disks}/web'"), ("off", f"file='{disks}/web'")):
        define(name, DISK.format("file", source, "vda"))
    define("elsewhere")
    for name in ("web", "elsewhere"):
        run(["virsh", "autostart", name])
    # As after a boot without the storage.
    run(["virsh", "pool-destroy", "disks"])
    (states.USED / "disks").unlink()
    print(
        *connection.connect_storage("disks", registry.load()["disks"], dry_run=True).commands,
        sep="\n",
    )
    assert [line for line in capsys.readouterr().out.splitlines() if "virsh start" in line] == [
        "virsh start web || true"
    ]


def test_how_full_storages_are(disks: Path) -> None:
    registry.save("away", Nfs(server="127.0.0.1", export="/guests"), "")
    try:
        away, full = usage.storage_usage()
    finally:
        registry.delete_storage_config("away")
    assert (away.name, away.kind, away.where) == ("away", "nfs", "127.0.0.1:/guests")
    assert (away.in_use, away.capacity_bytes, away.used_bytes) == (False, 0, 0)
    assert (full.name, full.kind, full.in_use, full.where) == (
        ("disks", "directory", True, str(disks))
    )
    assert (full.metadata_bytes, full.metadata_used_bytes) == (0, 0)
    size, used = run(["df", "--block-size=1", "--output=size,used", disks]).stdout.split()[-2:]
    assert full.capacity_bytes == int(size)
    assert abs(full.used_bytes - int(used)) < 64 << 20


def test_the_state_of_a_storage(disks: Path) -> None:
    assert connection.read_pool_state("disks") == plan.PoolState(
        defined=True, active=True, mounted=False
    )
    assert connection.read_pool_state("none") == plan.PoolState()


def test_what_lies_on_a_storage(disks: Path) -> None:
    assert connection.list_backing_paths("disks", registry.load()["disks"]) == (disks,)
    # Only its folder is there, on the node's own disk.
    assert connection.list_backing_paths("away", Nfs(server="127.0.0.1", export="/guests")) == ()
    assert connection.list_backing_paths("none", Lvm(volume_group="none")) == ()
    mounted = MOUNTS / "there"
    mounted.mkdir(parents=True)
    run(["mount", "--types", "tmpfs", "tmpfs", mounted])
    assert connection.list_backing_paths("there", Nfs(server="127.0.0.1", export="/guests")) == (
        mounted,
    )
    run(["umount", mounted])


def test_a_thin_pool_gets_a_file_system_before_it_is_a_pool(
    node: None, capsys: pytest.CaptureFixture[str]
) -> None:
    install("lvs")
    print(
        *connection.connect_storage(
            "thin", ThinPool(volume_group="fast", thin_pool="data"), dry_run=True
        ).commands,
        sep="\n",
    )
    said = capsys.readouterr().out
    assert said.index("lvcreate") < said.index("systemctl enable") < said.index("virsh pool-define")


def test_every_guest_that_waited_starts(
    node: None, monkeypatch: pytest.MonkeyPatch, capsys: pytest.CaptureFixture[str]
) -> None:
    define("waits")
    define("off")
    run(["virsh", "autostart", "waits"])
    monkeypatch.setattr(connection, "apply_plan", lambda steps: print(*steps, sep="\n"))
    connection.start_autostart_vms()
    assert capsys.readouterr().out == "virsh start waits || true\n"
    for name in ("waits", "off"):
        run(["virsh", "undefine", name])


@pytest.mark.parametrize("runs", [False, True])
def test_pacemaker_tries_its_guests_again_when_a_storage_has_come(
    monkeypatch: pytest.MonkeyPatch, runs: bool
) -> None:
    down, ran = {"a", "b"}, []

    def connect(name: str, _storage: object) -> None:
        if name in down:
            raise connection.StorageUnreachableError("it is down")

    monkeypatch.setattr(connection, "connect_storage", connect)
    monkeypatch.setattr(connection, "list_inactive_storages", lambda: ("a", "b"))
    monkeypatch.setattr(connection, "apply_plan", ran.extend)
    monkeypatch.setattr(connection, "local_node_name", lambda: "node1")
    monkeypatch.setattr(registry, "load", lambda: {"a": None, "b": None})
    monkeypatch.setattr(connection.local_daemons, "is_cluster_configured", lambda: True)
    monkeypatch.setattr(
        connection.Systemd, "is_active", lambda _, x: runs and x == "pacemaker.service"
    )
    assert connection.connect_all().keys() == {"a", "b"} and not ran
    down.remove("a")
    assert connection.connect_all().keys() == {"b"}
    assert list(map(str, ran)) == ["crm_resource --cleanup --node node1 || true"] * runs


def test_a_storage_is_taken_back_from_under_who_waits_for_it(disks: Path) -> None:
    define("web", DISK.format("file", f"file='{disks}/web'", "vda"))
    connection.force_disconnect("disks", registry.load()["disks"])
    assert "disks" not in hypervisor.read_pool_states()


def test_a_folder_in_a_thin_pool_is_as_full_as_that(disks: Path, monkeypatch) -> None:
    monkeypatch.setattr(usage, "read_mounted_pool_usage", lambda: {disks: ThinUsage(9, 8, 7, 6)})
    assert usage.storage_usage() == (
        usage.StorageUsage("disks", "directory", True, str(disks), 9, 8, 7, 6),
    )
