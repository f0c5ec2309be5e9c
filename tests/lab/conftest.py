"""What the tests of the laboratory share: the ISO, the accelerator, installed nodes."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass, replace
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from image.tryout import accelerator as accelerators
from image.tryout import iso
from image.tryout.accelerator import add_slowed_clock_to_spec, create_slowed_vm_clock
from image.tryout.answers import PASSWORD, make_answer
from image.tryout.fleet import EmulatedMember, install_fleet_from_iso, make_fleet_answers
from image.tryout.install import (
    LOGIN_TIMEOUT,
    InstalledNode,
    install_node,
    make_node_spec,
    wait_until_ready,
)
from image.tryout.layouts import HOME_CLUSTER_LAYOUT, LAYOUTS, DiskLayout
from image.tryout.machine import QemuVm
from image.tryout.qemu_command import Accelerator
from image.tryout.spec import VmSpec
from image.tryout.ssh import SshKeyPair, SshLogin, ensure_key_pair
from tests.lab.cells import FIRMWARE
from tests.lab.host import Host, InstalledHost
from tests.lab.installer import Installer
from tests.lab.nodes import home_specs, with_guests
from tests.lab.rotation import part_of_this_commit
from tests.lab.tiny_guest import make_initrd
from tests.results.stale import EVERY_TEST
from tests.unlock_servers import Tpm

# Tests that run side by side have a folder each.
LAB = iso.OUT / "lab" / os.environ.get("PYTEST_XDIST_WORKER", "")
INITRD_PROMPT = r"^\(initramfs\) $"
LAYOUT = LAYOUTS["lvm-ext4"]
# The part of the password that TOML, JSON, repr and a shell's quoting leave unchanged.
PASSWORD_FRAGMENT = PASSWORD.rpartition(":")[2]


@dataclass(frozen=True)
class RunningNode:
    """A node that was installed from the ISO and is ready. logs: of its whole life."""

    installed: InstalledNode
    machine: QemuVm
    logs: Path

    @property
    def ssh(self) -> SshLogin:
        return self.installed.ssh


@pytest.fixture(scope="session")
def built_iso() -> Path:
    """The ISO; an error, not a skip, when it was not built."""
    return iso.find_newest_iso()


@pytest.fixture(scope="session")
def kernel(built_iso: Path) -> Path:
    return iso.extract_file(built_iso, iso.KERNEL, LAB / "vmlinuz")


@pytest.fixture(scope="session")
def accelerator(kernel: Path) -> Accelerator:
    return accelerators.detect_accelerator(kernel)


@pytest.fixture(scope="session")
def key() -> SshKeyPair:
    return ensure_key_pair(LAB / "key")


@pytest.fixture(scope="session")
def installer(built_iso: Path, accelerator: Accelerator, key: SshKeyPair) -> Iterator[Installer]:
    """For tests of what was installed rather than of the medium's start."""
    home = empty_folder("installer")
    yield Installer(built_iso, key, accelerator, home)
    shutil.rmtree(home)


@pytest.fixture(scope="session")
def guest_initrd(built_iso: Path) -> Path:
    """The initrd of tiny guests, see tests.lab.guests."""
    return make_initrd(built_iso, empty_folder("tiny-guest"))


@pytest.fixture
def folder(request: pytest.FixtureRequest) -> Iterator[Path]:
    """An empty out/lab/<test>/ for logs; `disks` in it is removed when the test ends."""
    made = empty_folder(request.node.name)
    yield made
    shutil.rmtree(made / "disks", ignore_errors=True)


@pytest.fixture
def tpm():
    # The path of a socket is limited to 107 characters.
    with TemporaryDirectory() as place:
        yield Tpm(Path(place, "state"))


def pytest_generate_tests(metafunc: pytest.Metafunc) -> None:
    """A plain run installs the node in one firmware, the matrix in the other; see rotation.

    For `--stale`, both are long, so that the results file has the same tests at every commit.
    """
    if "installed" in metafunc.fixturenames:
        is_stale = metafunc.config.option.markexpr in EVERY_TEST
        chosen = None if is_stale else part_of_this_commit().other_firmware
        firmware = [
            pytest.param(name, marks=() if name == chosen else pytest.mark.matrix)
            for name in FIRMWARE
        ]
        metafunc.parametrize("installed", firmware, indirect=True, scope="session")


@pytest.fixture(scope="session")
def installed(
    request: pytest.FixtureRequest, built_iso: Path, accelerator: Accelerator, key: SshKeyPair
) -> Iterator[RunningNode]:
    """One node for each firmware, installed once for all tests; see `node`."""
    logs = empty_folder(f"node-{request.param}")
    spec = add_slowed_clock_to_spec(
        with_guests(make_node_spec(logs.name, request.param, LAYOUT)), accelerator
    )
    made, _ = install_node(spec, make_answer(LAYOUT, key.public), built_iso, key, accelerator, logs)
    with made.boot(logs / "boot") as machine:
        wait_until_ready(machine)
        made.ssh.wait_until_up(LOGIN_TIMEOUT)
        machine.pause()
        yield RunningNode(made, machine, logs)
    shutil.rmtree(made.home)


@pytest.fixture
def node(installed: RunningNode) -> Iterator[RunningNode]:
    """A node that is ready. It stands still between tests, so that others have the processors."""
    installed.machine.resume()
    yield installed
    installed.machine.pause()


def empty_folder(name: str) -> Path:
    """out/lab/<name>/ without what an earlier run left there."""
    path = LAB / name
    shutil.rmtree(path, ignore_errors=True)
    path.mkdir(parents=True)
    return path


# Two processors, each with memory of its own, so that a guest can be bound to one of them.
NUMA = tuple(
    word
    for number in range(2)
    for word in (
        *("-object", f"memory-backend-ram,id=ram{number},size=2G"),
        *("-numa", f"node,cpus={number},memdev=ram{number}"),
    )
)
# A triple fault resets the node without a word on its console. This writes it to qemu.log, with
# the processors' registers.
LOG_RESETS = ("-d", "cpu_reset")


# Two emulated processors on a busy host wait for each other, and their guests for them.
HOST_DILATION = 2


def host_spec(spec: VmSpec, accelerator: Accelerator) -> VmSpec:
    """The machine of a node that carries guests."""
    dilation = create_slowed_vm_clock(accelerator, HOST_DILATION)
    spec = replace(spec, memory_mib=4096, cpus=2, extra=NUMA + LOG_RESETS, dilation=dilation)
    return with_guests(replace(spec, write_cache=True))


@pytest.fixture(scope="session", params=["lvm-ext4", "zfs-raid0"])
def host(
    request: pytest.FixtureRequest, installer: Installer, guest_initrd: Path
) -> Iterator[InstalledHost]:
    """A node for guests, installed and started once; it has one guest that runs, `base`."""
    with _installed_host(request.param, LAYOUTS[request.param], installer, host_spec) as host:
        host.guests.prepare(guest_initrd)
        with host.timed("virtual machine: create"):
            host.guests.create("base", "size=0.25,format=qcow2")
        yield host


def pytest_collection_modifyitems(items):
    """A skip would mean that this machine lacks something, so these cases are left out."""
    items[:] = (
        x for x in items if not x.get_closest_marker("zfs") or "zfs" in x.callspec.params["host"]
    )


@pytest.fixture(scope="session")
def home_host(installer: Installer) -> Iterator[InstalledHost]:
    """A node with LVM and the ZFS pool `tank`, where no guest runs."""
    with _installed_host("home", HOME_CLUSTER_LAYOUT, installer, add_slowed_clock_to_spec) as host:
        yield host


@contextmanager
def _installed_host(
    name: str,
    layout: DiskLayout,
    installer: Installer,
    hardware: Callable[[VmSpec, Accelerator], VmSpec],
) -> Iterator[InstalledHost]:
    logs = empty_folder(f"guests-{name}")
    made = installer.install(
        logs.name, "bios", layout, make_answer(layout, installer.key.public), logs
    )
    made = replace(made, spec=hardware(made.spec, installer.accelerator))
    with made.boot(logs / "boot-1") as machine:
        wait_until_ready(machine)
        made.ssh.wait_until_up(LOGIN_TIMEOUT)
        host = InstalledHost(
            ssh=made.ssh,
            web_address=made.web_address,
            layout=name,
            logs=logs,
            node=made,
            machine=machine,
        )
        yield host
        host.switch_off()
    shutil.rmtree(made.home)


@pytest.fixture(scope="session")
def fleet(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair
) -> Iterator[tuple[EmulatedMember, ...]]:
    """Three blank machines with a kit's answers, switched on at once; see `members`.

    The times of each are in out/lab/fleet/report.json: seconds of this host, and the dilation.
    """
    folder = empty_folder("fleet")
    specs = home_specs()
    answers = make_fleet_answers(3, key.public, HOME_CLUSTER_LAYOUT)
    with install_fleet_from_iso(specs, answers, built_iso, key, accelerator, folder) as made:
        seconds = {member.name: member.installed.seconds for member in made}
        report = {"dilation": made[0].installed.spec.slowness, "seconds": seconds}
        (folder / "report.json").write_text(json.dumps(report, indent=2) + "\n")
        for member in made:
            member.machine.pause()
        yield made
    for spec in specs:
        shutil.rmtree(folder / spec.name / "disks")


@pytest.fixture(scope="module")
def members(fleet: tuple[EmulatedMember, ...]) -> Iterator[tuple[EmulatedMember, ...]]:
    """The fleet as one cluster, which stands still between modules. Each leaves all of them on."""
    for member in fleet:
        member.machine.resume()
    yield fleet
    for member in fleet:
        member.machine.pause()


@pytest.fixture
def other(host: Host) -> Iterator[list[str]]:
    """Names of guests that a test makes; they are removed after it."""
    names: list[str] = []
    yield names
    host.guests.remove(names)
