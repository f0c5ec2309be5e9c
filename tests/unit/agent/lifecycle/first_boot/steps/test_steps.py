"""Each step by itself: what it sees, what it does, what it proves."""

from __future__ import annotations

import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core import wait
from agent.core.errors import CommandFailed, OperatorRequiredError, TransientError
from agent.core.process import ProcessResult
from agent.lifecycle.first_boot.steps import build_steps, network
from agent.lifecycle.first_boot.steps import pools as local_pools
from agent.lifecycle.first_boot.steps import storage as local_storage
from agent.lifecycle.first_boot.steps.network import NetworkStep
from agent.lifecycle.first_boot.steps.pools import backing_store_exists
from agent.lifecycle.first_boot.steps.secrets import DeleteInstallSecretsStep
from agent.lifecycle.first_boot.steps.services import ServicesStep
from agent.lifecycle.first_boot.steps.storage import LocalStorageStep
from agent.lifecycle.first_boot.steps.time import TimeStep
from agent.node import hypervisor, nics, stack
from agent.node.config import BootConfig, NodeConfig
from agent.node.disk.model import ArrayMember, DiskArray
from agent.node.nics import NicSlot, PhysicalNic
from agent.node.stack import Role, SoftwareStack, TcpProbe
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.node.systemd import Systemd
from agent.storage import data_pools, zvols
from agent.storage.images import VmImageDirectoryMount
from tests.places import TOP
from tests.unit.agent.fake_services import FakeUnit, Machine

SHIPPED = TOP / "image" / "stacks" / "kvm-ha.toml"


@pytest.fixture
def manager(machine: Machine, monkeypatch: pytest.MonkeyPatch) -> Systemd:
    monkeypatch.setattr(wait, "POLL_SECONDS", 0.001)
    return Systemd(lambda: machine.bus)


def test_the_order_of_steps() -> None:
    config = NodeConfig(
        fqdn="node1.example.org",
        storage=LvmThin(volume_group="pve"),
        boot=BootConfig(esps=(), kernel_parameters=()),
    )
    steps = build_steps(config, stack.load(SHIPPED))
    names = [
        "network",
        "time",
        "storage",
        "storages",
        "cluster",
        "services",
        "templates",
        "secrets",
    ]
    assert [step.name for step in steps] == names
    assert set(steps[-1].needs) == {step.name for step in steps[:-1]}
    assert len({step.checksum() for step in steps}) == len(steps)


def test_network_waits_for_an_address_and_a_link(monkeypatch: pytest.MonkeyPatch) -> None:
    addresses, links, remembered = iter(["", "", "192.0.2.10"]), iter([False, True]), [True]
    monkeypatch.setattr(network, "read_interface_address", lambda _interface: next(addresses))
    monkeypatch.setattr(nics, "has_connected_nic", lambda _interface: next(links))
    monkeypatch.setattr(nics, "record_slots", remembered.pop)
    step = NetworkStep("vmbr0")
    assert step.observe() == ()
    assert step.prove() == ""
    assert [*addresses, *links, *remembered] == []


def test_a_node_that_nobody_reaches_is_not_ready(monkeypatch: pytest.MonkeyPatch) -> None:
    """The bridge has its static address, and no port."""
    free = PhysicalNic("enp1s0", NicSlot(place="pci-0000:01:00.0 0", mac="52:54:00:00:00:01"))
    monkeypatch.setattr(network, "WAIT_SECONDS", 0.0)
    monkeypatch.setattr(network, "read_interface_address", lambda _interface: "192.0.2.10")
    monkeypatch.setattr(nics, "list_nics", lambda: (free,))
    with pytest.raises(TransientError, match="no NIC is a port of vmbr0") as raised:
        NetworkStep("vmbr0").prove()
    assert "ifname enp1s0 master vmbr0" in str(raised.value)


def test_network_without_an_address(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(network, "WAIT_SECONDS", 0.0)
    monkeypatch.setattr(network, "read_interface_address", lambda _interface: "")
    with pytest.raises(TransientError, match="vmbr0 has no IP address"):
        NetworkStep("vmbr0").prove()


def time_step(manager: Systemd, *, synchronized: bool, required: bool) -> TimeStep:
    return TimeStep(manager, lambda: synchronized, required=required, wait_seconds=0.0)


def test_time_starts_chrony(machine: Machine, manager: Systemd) -> None:
    machine.systemd.fakes["chrony.service"] = FakeUnit(enabled="disabled")
    step = time_step(manager, synchronized=True, required=True)
    assert len(step.observe()) == 2
    step.act()
    assert step.prove() == ""
    assert step.observe() == ()


def test_only_a_cluster_needs_a_synchronized_clock(machine: Machine, manager: Systemd) -> None:
    machine.systemd.fakes["chrony.service"] = FakeUnit("active")
    alone = time_step(manager, synchronized=False, required=False)
    assert alone.prove() == "the clock is not synchronized yet"
    with pytest.raises(TransientError, match="which a cluster requires"):
        time_step(manager, synchronized=False, required=True).prove()


@pytest.fixture
def server() -> Iterator[tuple[str, int]]:
    with socket.create_server(("127.0.0.1", 0)) as listening:
        address: tuple[str, int] = listening.getsockname()
        yield address


def services(manager: Systemd, *probes: TcpProbe) -> ServicesStep:
    roles = (
        Role(name="base", summary="", packages=(), units=("a.service",), probes=()),
        Role(name="web", summary="", packages=(), units=("b.socket",), probes=probes),
        Role(name="cluster", summary="", packages=(), units=(), probes=()),
    )
    return ServicesStep(
        SoftwareStack(name="s", summary="", suite="trixie", components=(), kernel="", roles=roles),
        manager,
    )


def test_services_start_all_roles_and_prove_them(
    machine: Machine, manager: Systemd, server: tuple[str, int]
) -> None:
    machine.systemd.fakes = {"a.service": FakeUnit(), "b.socket": FakeUnit(enabled="disabled")}
    step = services(manager, TcpProbe(kind="tcp", address=server[0], port=server[1]))
    assert len(step.observe()) == 3
    step.act()
    assert step.prove() == ""
    assert step.observe() == ()


def test_services_wait_for_their_units(machine: Machine, manager: Systemd) -> None:
    machine.systemd.fakes = {"a.service": FakeUnit(starts_as="failed"), "b.socket": FakeUnit()}
    step = services(manager)
    step.act()
    with pytest.raises(TransientError, match="^a.service is failed"):
        step.prove()


def test_services_name_the_role_that_does_not_answer(machine: Machine, manager: Systemd) -> None:
    machine.systemd.fakes = {"a.service": FakeUnit("active"), "b.socket": FakeUnit("active")}
    with socket.create_server(("127.0.0.1", 0)) as closed:
        port = closed.getsockname()[1]
    step = services(manager, TcpProbe(kind="tcp", address="127.0.0.1", port=port))
    with pytest.raises(TransientError, match=f"^web: 127.0.0.1 port {port} does not respond"):
        step.prove()


class FakePools:
    """libvirt as the storage step uses it."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        self.pools: dict[str, GuestStorage] = {}
        monkeypatch.setattr(hypervisor, "list_pool_problems", self.missing)
        monkeypatch.setattr(hypervisor, "register_pool", self.pools.__setitem__)

    def missing(self, name: str) -> tuple[str, ...]:
        return () if name in self.pools else (f"the pool {name} is not defined",)


def test_a_failed_redundancy_check_does_not_keep_the_node_from_being_ready(
    manager: Systemd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr(local_pools, "list_arrays", lambda: [][0])
    assert "cannot be checked" in LocalStorageStep(Directory(path=tmp_path), {}, manager).prove()


def test_storage_registers_with_libvirt_and_lxc(
    machine: Machine, manager: Systemd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pools = FakePools(monkeypatch)
    monkeypatch.setattr(local_pools, "list_arrays", lambda: ())
    machine.systemd.fakes["libvirtd.socket"] = FakeUnit(enabled="disabled")
    configuration = tmp_path / "lxc.conf"
    step = LocalStorageStep(Directory(path=tmp_path), {}, manager, lxc_configuration=configuration)
    # As long as libvirt does not listen, it is not asked.
    assert [line.split()[0] for line in step.observe()] == [
        "libvirtd.socket",
        "libvirtd.socket",
        str(configuration),
    ]
    step.act()
    assert step.observe() == ()
    assert step.prove() == ""
    assert pools.pools == {"local": Directory(path=tmp_path)}
    configuration.write_text("edited")
    assert step.observe() == (f"{configuration} is missing or out of date",)


def test_an_extra_pool_is_attached_and_registered(
    machine: Machine, manager: Systemd, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    pools = FakePools(monkeypatch)
    imported: list[str] = []

    def run(words: list[str], *, check: bool = True) -> ProcessResult:
        if words[:2] == ["zpool", "import"]:
            imported.append(words[2])
        known = words[0] == "zfs" or words[-1] in imported
        return ProcessResult(tuple(words), 0 if known else 1, "", "")

    thin: list[str] = []
    monkeypatch.setattr(data_pools, "run", run)
    monkeypatch.setattr(local_pools, "run", run)
    monkeypatch.setattr(local_pools, "list_arrays", lambda: (mirror_without_a_disk(),))
    monkeypatch.setattr(zvols, "is_thin_for_new_zvols", thin.__contains__)
    monkeypatch.setattr(zvols, "enable_thin_for_new_zvols", thin.append)
    monkeypatch.setattr(hypervisor, "list_domain_definitions", lambda **_: ())
    machine.systemd.fakes["libvirtd.socket"] = FakeUnit("active")
    timers = [f"zfs-{what}-monthly@tank.timer" for what in ("scrub", "trim")]
    for timer in timers:
        machine.systemd.fakes[timer] = FakeUnit(enabled="disabled")
    tank = Zfs(dataset="tank")
    configuration = tmp_path / "lxc.conf"
    step = LocalStorageStep(
        Directory(path=tmp_path), {"tank": tank}, manager, lxc_configuration=configuration
    )
    assert "the pool tank is not attached" in step.observe()
    assert "volumes of tank are not thin-provisioned" in step.observe()
    step.act()
    assert step.observe() == ()
    assert imported == ["tank"]
    assert [machine.systemd.fakes[timer].enabled for timer in timers] == ["enabled"] * 2
    assert pools.pools == {"local": Directory(path=tmp_path), "tank": tank}
    assert step.prove() == "zfs tank is degraded (1 of 2 disks)"


def test_a_lost_pool_does_not_keep_the_next_one_and_its_guests_off(manager, tmp_path, monkeypatch):
    def attach(pool):
        if isinstance(pool, Zfs):
            raise OperatorRequiredError("lost")

    done = []
    registered = FakePools(monkeypatch).pools
    monkeypatch.setattr(VmImageDirectoryMount, "make", lambda images: done.append(images.path))
    monkeypatch.setattr(data_pools, "is_imported_or_mounted", lambda _: False)
    monkeypatch.setattr(data_pools, "attach_pool", attach)
    monkeypatch.setattr(local_storage, "start_guests_on_pool", lambda *pool: done.append(pool))
    fast = LvmThin(volume_group="fast", thin_pool="data")
    pools = {"tank": Zfs(dataset="tank"), "fast": fast}
    step = LocalStorageStep(Directory(path=tmp_path), pools, manager)
    step.units = ()
    with pytest.raises(OperatorRequiredError, match="lost"):
        step.act()
    folder = Directory(path=data_pools.DATA_POOLS / "fast")
    assert done == [folder.path, ("fast", fast, folder)] and registered == {"fast": folder}


def mirror_without_a_disk() -> DiskArray:
    good = ArrayMember("1", "/dev/sda1", "/dev/sda", good=True)
    return DiskArray("zfs", "tank", (good, ArrayMember("2", "/dev/sdb1", "", good=False)))


def test_a_pool_whose_disks_are_gone_waits_for_a_person(monkeypatch: pytest.MonkeyPatch) -> None:
    def run(words: list[str]) -> ProcessResult:
        raise CommandFailed(tuple(words), 1, "cannot import 'tank': no such pool available")

    monkeypatch.setattr(data_pools, "run", run)
    with pytest.raises(OperatorRequiredError, match="no such pool available"):
        data_pools.attach_pool(Zfs(dataset="tank"))


@pytest.mark.parametrize(
    ("kind", "lines"),
    [
        (
            LvmThin(volume_group="pve", thin_pool="data"),
            ["lxc.bdev.lvm.vg = pve", "lxc.bdev.lvm.thin_pool = data"],
        ),
        (LvmThin(volume_group="pve"), ["lxc.bdev.lvm.vg = pve"]),
        (Zfs(dataset="rpool/data"), ["lxc.bdev.zfs.root = rpool/data"]),
        (Directory(path=Path("/srv")), []),
    ],
)
def test_the_default_backing_store_of_lxc(
    kind: LvmThin | Zfs | Directory, lines: list[str]
) -> None:
    text = LocalStorageStep(kind, {}, Systemd()).lxc_text
    assert [line for line in text.splitlines() if not line.startswith("#")] == lines


def test_storage_that_is_gone_waits_for_a_person(tmp_path: Path) -> None:
    with pytest.raises(OperatorRequiredError, match="missing") as caught:
        LocalStorageStep(Directory(path=tmp_path / "gone"), {}, Systemd()).prove()
    assert "systemctl restart slipway-agent" in str(caught.value.hint)


@pytest.mark.parametrize(
    ("kind", "argv", "answer", "exists"),
    [
        (LvmThin(volume_group="pve"), ["vgs", "pve"], (0, ""), True),
        (LvmThin(volume_group="pve"), ["vgs", "pve"], (5, ""), False),
        (
            LvmThin(volume_group="pve", thin_pool="data"),
            ["lvs", "--noheadings", "--options", "segtype", "pve/data"],
            (0, "  thin-pool\n"),
            True,
        ),
        (
            LvmThin(volume_group="pve", thin_pool="data"),
            ["lvs", "--noheadings", "--options", "segtype", "pve/data"],
            (0, "  linear\n"),
            False,
        ),
        (
            Zfs(dataset="rpool/data"),
            ["zfs", "list", "-H", "-o", "name", "rpool/data"],
            (1, ""),
            False,
        ),
    ],
)
def test_the_backing_store_is_looked_for(
    kind: LvmThin | Zfs,
    argv: list[str],
    answer: tuple[int, str],
    exists: bool,
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    asked: list[list[str]] = []

    def run(words: list[str], *, check: bool) -> ProcessResult:
        asked.append(words)
        return ProcessResult(tuple(words), answer[0], answer[1], "")

    monkeypatch.setattr(local_pools, "run", run)
    assert backing_store_exists(kind) is exists
    assert asked == [argv]


def test_secrets_are_erased(tmp_path: Path) -> None:
    folder = tmp_path / "secrets"
    (folder / "deep").mkdir(parents=True)
    (folder / "deep" / "token").write_text("x")
    step = DeleteInstallSecretsStep(needs=("services",), folder=folder)
    assert step.observe() == (f"{folder} still exists",)
    step.act()
    assert step.prove() == ""
    assert step.observe() == ()
    assert list(tmp_path.iterdir()) == []
