"""Each command for containers, on each kind of storage, has an accident, or meets something else,
at each of its actions: nothing is lost, and it can be done in the end.
"""

from __future__ import annotations

import shutil
from itertools import count
from pathlib import Path

import pytest

from agent.__main__ import main
from agent.backup.model import PARTIAL_SUFFIX
from agent.guest_model.lxc.model import LXC_DIR, ContainerMetadata
from tests.accidents.actions import Incident
from tests.root.agent.guests.disks_in_memory import BTRFS, DATASET, POOL, STORAGES, new_node

BACKUPS = Path("/var/lib/backups")
COMMANDS = {
    "create": "container create old --template debian",
    "clone": "container clone web old",
    "link": "container clone web old --linked",
    "restore": f"backup restore old --from {BACKUPS}",
    "back up": f"backup run web --to {BACKUPS} --keep 1",
    "snapshot": "container snapshot web now",
    "forget": "container snapshot web before --remove",
    "roll back": "container rollback web before",
    "remove": "container delete web",
}
GIVEN_UP = {
    "forget": {"web before"},
    "roll back": {"web now"},
    "remove": {"web now", "web before"},
}
MAKING = ("create", "clone", "link", "restore")
# Whose disk says what then.
DONE = {
    "create": ("old", "a system"),
    "clone": ("old", "web now"),
    "link": ("old", "web now"),
    "restore": ("old", "saved"),
    "back up": ("web", "web now"),
    "roll back": ("web", "web before"),
}
# What is cut off after one action has not begun the next.
FAILURES = ("fails", "interrupted", "cut after")
# Since it was planned, to web.
CHANGES = ("another", "started")


class Node:
    """Its containers web and mail have a snapshot each, and old is there as a backup alone.

    left: the disk of an earlier container of this name is there, the only copy.
    """

    def __init__(self, kind, left):
        self.storage = STORAGES[kind]
        self.tools = new_node(self.storage)
        shutil.rmtree(BACKUPS, ignore_errors=True)
        record = ContainerMetadata(storage=self.storage, disk_bytes=64 << 20, template="debian")
        backup = BACKUPS / "container/old/20201119T010000Z"
        backup.mkdir(parents=True)
        (backup / "root.tar.zst").write_text("saved")
        for folder in (LXC_DIR / "web", LXC_DIR / "mail", backup):
            folder.mkdir(exist_ok=True)
            (folder / "slipway.json").write_text(record.model_dump_json())
            (folder / "config").write_text("lxc.net.0.hwaddr = 00:16:3e:00:00:01\n")
        for name in ("web", "mail"):
            self.tools.add(self.disk(name), f"{name} now")
            self.tools.add(self.disk(name, "before"), f"{name} before")
        if left:
            self.tools.add(self.disk("old"), "the only copy")
        self.tools.show()

    def disk(self, name, label=""):
        """What the storage calls it."""
        place = {"btrfs": BTRFS, "lvm": POOL, "zfs": DATASET}
        kind = next(kind for kind, storage in STORAGES.items() if storage == self.storage)
        joint = "@" if kind == "zfs" else "."
        return f"{place[kind]}/container-{name}{label and joint}{label}"

    def has_disk(self, name):
        """It may be set aside."""
        return {self.disk(name), f"{self.disk(name)}+old"} & self.tools.disks.keys()

    def texts(self):
        """What all disks say."""
        return {disk.text for disk in self.tools.disks.values()}

    def another(self):
        """The disk of web makes room for another one."""
        if self.disk("web") in self.tools.disks:
            self.tools.rename(self.disk("web"), f"{self.disk('web')}-moved")
            self.tools.add(self.disk("web"), "another")
            self.tools.show()

    def started(self):
        """Web runs, if it can."""
        if self.disk("web") in self.tools.disks and (LXC_DIR / "web/config").exists():
            self.tools.states["web"] = "RUNNING"


@pytest.mark.parametrize("kind", STORAGES)
@pytest.mark.parametrize(
    ("what", "left"), [*((what, False) for what in COMMANDS), *((what, True) for what in MAKING)]
)
def test_nothing_is_lost(node_in_memory, capsys, what, kind, left):
    for how in (*FAILURES, *(CHANGES if "web" in COMMANDS[what] else ())):
        number = 0
        while attempt(capsys, Node(kind, left), what, how, number):
            number += 1
        assert number


def attempt(capsys, node, what, how, number):
    """Whether something happened. After it people do what they are told to, and try again."""
    wanted = node.texts() - GIVEN_UP.get(what, set())
    words = COMMANDS[what].split()
    incident = Incident(number, how, getattr(node, how, lambda: None))
    incident.meet(lambda: main(words))
    assert wanted <= node.texts(), (how, number, capsys.readouterr().err)
    assert what == "remove" or node.has_disk("web"), (how, number)
    node.tools.mounted.clear()
    if what in MAKING:
        main(["container", "delete", "old"])
    assert wanted <= node.texts(), (how, number, "removed", capsys.readouterr().err)
    status = main(words)
    assert wanted <= node.texts(), (how, number, "again", capsys.readouterr().err)
    if what in DONE and how in ("fails", "cut after") and "the only copy" not in wanted:
        name, text = DONE[what]
        assert status == 0, (how, number, capsys.readouterr().err)
        assert node.tools.disks[node.disk(name)].text == text
    return incident.happened


@pytest.mark.parametrize("kind", ["btrfs", "lvm"])
@pytest.mark.parametrize(
    "words", [COMMANDS["snapshot"], COMMANDS["back up"], "container start web"]
)
def test_a_container_goes_on_after_a_rollback_that_was_cut_off(node_in_memory, kind, words):
    """Its disk had another name then, and there was no new one."""
    node = Node(kind, left=False)
    Incident(0, "cut after").meet(lambda: main(COMMANDS["roll back"].split()))
    assert node.disk("web") not in node.tools.disks
    assert main(words.split()) == 0
    assert node.tools.disks[node.disk("web")].text == "web now"


@pytest.mark.parametrize("kind", STORAGES)
def test_a_backup_that_is_stopped_leaves_nothing(node_in_memory, kind):
    """The program that it is at may have done its work."""
    for number in count():
        node = Node(kind, left=False)
        before = set(node.tools.disks), set(LXC_DIR.iterdir())
        incident = Incident(number, "interrupted")
        incident.meet(lambda: main(COMMANDS["back up"].split()))
        if not incident.happened:
            break
        assert (set(node.tools.disks), set(LXC_DIR.iterdir())) == before, number
        assert not list(BACKUPS.glob(f"container/web/*{PARTIAL_SUFFIX}")), number
    assert number
