"""A whole answer carried out with the real tools, into a folder instead of onto disks."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.config import FIRST_BOOT, WEBHOOK
from installer.core.medium import (
    INITRD,
    KERNEL,
    NODE_IMAGE,
    PATHS_ON_MEDIUM,
    TEMPLATE_IMAGE,
    MediumManifest,
)
from installer.execute.executor import PlanExecutor
from installer.execute.files import NodeIdentity
from installer.execute.target import unmount_target, unpack_image
from installer.plan.model import InstallBootLoader
from installer.plan.planner import NODE_LOG_PATH, collect_secrets
from installer.plan.storage_actions import StorageAction
from installer.report.events import Event, EventReporter
from tests.credentials import HASH
from tests.unit.installer.answers.files import MINIMAL
from tests.unit.installer.plan.file_samples import KEY
from tests.unit.installer.plan.sign_in_samples import whole_plan

OTHER_HASH = HASH.replace("saltsalt", "pepper")
PROGRAM = b"#!/bin/sh\nexit 0\n\xff"
TOKEN = "token-of-the-webhook"
PASSWORD = "correct: horse"
COMMANDS = [
    ["sh", "-c", 'cat /proc/self/root/etc/hostname > "$0"', "/root/a name"],
    ["test", "-c", "/dev/null", "-a", "-d", "/sys/class"],
]
ANSWER: dict[str, Any] = {
    "global": {k: v for k, v in MINIMAL["global"].items() if k != "root-password"}
    | {"root-password-hashed": HASH},
    "users": [
        {"name": "ann", "password": PASSWORD, "groups": ["sudo"]},
        {"name": "bob", "password-hashed": OTHER_HASH},
        {"name": "eve", "ssh-keys": [KEY]},
    ],
    "first-boot": {"source": "from-iso"},
    "webhook": {"url": "https://192.0.2.1/", "token": TOKEN},
    "system": {"commands": COMMANDS},
}


@dataclass(frozen=True)
class Installed:
    """disk: what the target was mounted from."""

    disk: Path
    target: Path
    node: NodeIdentity
    events: list[Event]
    reached: list[int]


def image(folder: Path, path: Path, files: dict[str, str]) -> None:
    for name, text in files.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    path.parent.mkdir(parents=True, exist_ok=True)
    run(["mksquashfs", folder, path, "-quiet", "-no-progress"])


@pytest.fixture(scope="module")
def medium(tmp_path_factory: pytest.TempPathFactory) -> MediumManifest:
    folder = tmp_path_factory.mktemp("medium")
    node = folder / "node"
    node.mkdir()
    for name in ("bin", "sbin", "lib", "lib64"):
        (node / name).symlink_to(f"usr/{name}")
    for name in ("dev", "proc", "sys", "run", "root", "home", "boot", "etc/skel", "etc/ssh"):
        (node / name).mkdir(parents=True)
    etc = {
        "passwd": "root:x:0:0:root:/root:/bin/sh\n",
        "shadow": "root:*:19000:0:99999:7:::\n",
        "group": "root:x:0:\nsudo:x:27:\n",
        "gshadow": "root:*::\nsudo:*::\n",
        "login.defs": "UID_MIN 1000\nGID_MIN 1000\nUSERGROUPS_ENAB yes\n",
        "machine-id": "0123456789abcdef0123456789abcdef\n",
    }
    image(node, folder / PATHS_ON_MEDIUM[NODE_IMAGE], {f"etc/{name}": x for name, x in etc.items()})
    image(
        folder / "more", folder / PATHS_ON_MEDIUM[TEMPLATE_IMAGE], {"var/lib/template": "template"}
    )
    for name in (KERNEL, INITRD):
        (folder / PATHS_ON_MEDIUM[name]).write_text(name)
    files = {
        name: {"size_bytes": 1, "sha256": "", "unpacked_bytes": 1000} for name in PATHS_ON_MEDIUM
    }
    return MediumManifest(version="1", kernel_version="6.12-amd64", files=files, folder=folder)


@pytest.fixture(scope="module")
def disk(tmp_path_factory: pytest.TempPathFactory) -> Iterator[Path]:
    folder = tmp_path_factory.mktemp("disk")
    run(["mount", "--types", "tmpfs", "tmpfs", folder])
    yield folder
    run(["umount", folder])


@pytest.fixture(scope="module")
def installed(
    tmp_path_factory: pytest.TempPathFactory, medium: MediumManifest, disk: Path
) -> Iterator[Installed]:
    target, log = tmp_path_factory.mktemp("target"), medium.folder / "log"
    log.write_text("the log")
    plan, answer = whole_plan(ANSWER)
    needs_disks = (InstallBootLoader, *StorageAction.__args__)
    actions = tuple(action for action in plan.actions if not isinstance(action, needs_disks))
    events: list[Event] = []
    reached: list[int] = []
    installation = PlanExecutor(
        plan.model_copy(update={"actions": actions}),
        medium,
        collect_secrets(answer),
        EventReporter([events.append]),
        log,
        target,
        PROGRAM,
        reached.append,
    )
    run(["mount", "--bind", disk, target])
    # The programs for what runs in the target.
    (target / "usr").mkdir()
    run(["mount", "--bind", "--options", "ro", "/usr", target / "usr"])
    try:
        yield Installed(disk, target, installation.execute(), events, reached)
    finally:
        run(["umount", "--recursive", "--lazy", target], check=False)


def test_passwords_are_those_of_the_answer(installed: Installed) -> None:
    lines = (installed.disk / "etc/shadow").read_text().splitlines()
    kept = {line.split(":")[0]: line.split(":")[1] for line in lines}
    assert (kept["root"], kept["bob"], kept["eve"]) == (HASH, OTHER_HASH, "!")
    salt = kept["ann"].rpartition("$")[0]
    ask = ["perl", "-e", "print crypt(<STDIN>, $ARGV[0])", salt]
    assert kept["ann"].startswith("$y$") and run(ask, input=PASSWORD).stdout == kept["ann"]


def test_the_images_are_unpacked_and_the_kernel_is_where_it_is_looked_for(
    installed: Installed,
) -> None:
    assert (installed.disk / "var/lib/template").read_text() == "template"
    assert {path.name: path.read_text() for path in (installed.disk / "boot").iterdir()} == {
        "vmlinuz-6.12-amd64": KERNEL,
        "initrd.img-6.12-amd64": INITRD,
    }


def test_files_and_who_may_read_them(installed: Installed) -> None:
    for path, mode, words in (
        ("/etc/hostname", 0o644, "node1"),
        (str(FIRST_BOOT), 0o700, "exit 0"),
        (str(WEBHOOK), 0o600, TOKEN),
        (NODE_LOG_PATH, 0o640, "the log"),
    ):
        file = installed.disk / path.lstrip("/")
        for owned in (file, file.parent):
            assert (owned.stat().st_uid, owned.stat().st_gid) == (0, 0)
        assert (file.stat().st_mode & 0o777, words in file.read_text(errors="replace")) == (
            mode,
            True,
        )
    assert (installed.disk / str(FIRST_BOOT).lstrip("/")).read_bytes() == PROGRAM


def test_commands_run_in_the_node(installed: Installed) -> None:
    assert (installed.disk / "root/a name").read_text() == "node1\n"


def test_the_node_tells_who_it_is(installed: Installed) -> None:
    machine_id = (installed.disk / "etc/machine-id").read_text().strip()
    assert installed.node.machine_id == machine_id != "0123456789abcdef0123456789abcdef"
    assert set(installed.node.ssh_host_keys) == {"ecdsa", "ed25519", "rsa"}
    key = (installed.disk / "etc/ssh/ssh_host_ed25519_key.pub").read_text().strip()
    assert installed.node.ssh_host_keys["ed25519"] == key


def test_nothing_stays_mounted(installed: Installed) -> None:
    assert str(installed.target) not in Path("/proc/self/mounts").read_text()
    unmount_target(installed.target)


def test_what_people_are_told(installed: Installed) -> None:
    steps = [event.path[-1] for event in installed.events if event.phase == "start"]
    assert installed.reached == list(range(len(steps)))
    told = [event.text or event.path[-1] for event in installed.events if event.phase != "finish"]
    unpacked, disks = told.index("image unpacked"), told.index("disks ready")
    assert disks < told.index(f"unpack {NODE_IMAGE}") < told.index(f"unpack {TEMPLATE_IMAGE}")
    assert told[unpacked - 1] == "put kernel and initrd into /boot"
    done = [event for event in installed.events if event.phase == "progress"]
    assert (done[-1].done_bytes, done[-1].total_bytes) == (1000, 1000)


def test_an_image_needs_a_disk_below_it(tmp_path: Path, medium: MediumManifest) -> None:
    """Else it would fill the live system's memory."""
    with pytest.raises(SlipwayError, match="nothing is mounted"):
        unpack_image(medium, NODE_IMAGE, tmp_path, lambda done, size: None)
    assert list(tmp_path.iterdir()) == []
