"""Every command that changes a guest takes the guest's lock before it runs any program."""

import argparse
from types import SimpleNamespace

import pytest

from agent.__main__ import dispatch, make_parser
from agent.backup import executor as backup
from agent.core import process
from agent.node import guest_lock
from agent.storage import mounts
from tests.root.agent.guests.disks_in_memory import STORAGES, new_node

GROUPS = ("backup", "container", "guest", "ha", "migrate", "replicate", "vm")
# The arguments that make each command change the guest "web".
CHANGING = {
    "backup restore": "web --from /tmp",
    "backup run": "web --to /tmp",
    "container clone": "other web",
    "container create": "web --template debian",
    "container delete": "web",
    "container disk add": "web /srv 1G",
    "container disk attach": "web disk1 /srv",
    "container disk delete": "web disk1",
    "container disk detach": "web /srv",
    "container disk move": "web /srv nas",
    "container disk resize": "web /srv 2G",
    "container disk set": "web /srv --no-backup",
    "container disk trim": "web",
    "container migrate": "web node2",
    "container nic add": "web",
    "container nic remove": "web net0",
    "container nic set": "web net0",
    "container reboot": "web",
    "container rename": "other web",
    "container resume": "web",
    "container set": "web",
    "container suspend": "web",
    "container template": "web",
    "container rollback": "web before",
    "container snapshot": "web before",
    "container start": "web",
    "container stop": "web",
    "guest give": "vm web node2",
    "guest start": "machine web",
    "guest stop": "container web",
    "ha add": "web",
    "ha remove": "web",
    "ha set": "web --failback",
    "migrate": "web node2",
    "replicate create": "web node2",
    "replicate delete": "web",
    "replicate run": "web",
    "vm cdrom": "web sata2 --remove",
    "vm clone": "other web",
    "vm create": "web",
    "vm delete": "web",
    "vm disk add": "web 1G",
    "vm disk attach": "web local/disk",
    "vm disk delete": "web local/disk",
    "vm disk detach": "web vda",
    "vm disk move": "web vda nas",
    "vm disk reassign": "web local/disk zebra",
    "vm disk resize": "web vda 2G",
    "vm disk set": "web vda --no-backup",
    "vm hibernate": "web",
    "vm migrate": "web node2",
    "vm nic add": "web",
    "vm nic remove": "web net0",
    "vm nic set": "web net0",
    "vm reboot": "web",
    "vm rename": "other web",
    "vm resume": "web",
    "vm rollback": "web before",
    "vm set": "web --cores 2",
    "vm snapshot": "web before",
    "vm start": "web",
    "vm stop": "web",
    "vm suspend": "web",
    "vm template": "web",
}
UNLOCKED = {
    "it only reads": (
        "backup job list",
        "backup job show",
        "backup repository show",
        "container disk list",
        "container nic list",
        "ha group show",
        "ha show",
        "replicate show",
        "vm nic list",
        "backup coverage",
        "backup extract",
        "backup files",
        "backup list",
        "backup repository list",
        "backup status",
        "container list",
        "container show",
        "guest list",
        "ha group list",
        "ha list",
        "ha placement",
        "ha rule list",
        "ha rule show",
        "replicate list",
        "vm disk list",
        "vm list",
        "vm show",
    ),
    "it changes no single guest": (
        "backup job create",
        "backup job delete",
        "backup job set",
        "backup repository create",
        "backup repository delete",
        "ha group create",
        "ha group delete",
        "ha group set",
        "ha rule create",
        "ha rule delete",
        "ha rule set",
        "backup delete",
        "backup key",
        "backup recover",
        "backup repository maintain",
        "backup repository repair",
        "backup repository run-due",
        "backup repository set",
        "backup set",
        "backup verify",
        "guest name-problems",
        "guest numbers",
        "guest sync",
        "ha enable",
    ),
    "it takes the lock once it has read the guest's name from the file": ("guest import",),
    "it reads the job, and then takes the lock as `create` does": ("replicate set",),
    "each of its steps takes the lock": ("backup job run", "backup replace", "backup test"),
    "it runs a program of the user in the guest": (
        "container console",
        "container exec",
        "vm console",
        "vm exec",
        "vm send-keys",
    ),
    "the node's shutdown and boot cannot wait": (
        "guest defer-autostart",
        "guest resume",
        "guest shut-down",
    ),
    "a hook or resource agent calls it, possibly for the holder of the lock": (
        "container mount",
        "container release",
        "container stage",
        "container unstage",
        "guest claim-devices",
        "guest map-devices",
        "guest release-devices",
        "guest activate-disks",
        "guest deactivate-disks",
        "guest may-start",
        "replicate align",
        "guest prepare-migration",
        "guest publish",
        "guest record-stop",
        "guest write-seed",
        "replicate finish",
    ),
    "the guest's node calls it, and holds the lock there": (
        "guest send-firmware",
        "replicate set-aside",
    ),
}


class Locked(BaseException):
    """Ends a command when it asks for the lock of "web"."""


def list_commands(parser, words=()):
    groups = [each for each in parser._actions if isinstance(each, argparse._SubParsersAction)]
    if not groups:
        yield " ".join(words)
    for group in groups:
        for name, child in group.choices.items():
            yield from list_commands(child, (*words, name))


def test_every_command_is_classified():
    found = [name for group in GROUPS for name in list_commands(make_parser(group))]
    assert sorted(found) == sorted([*CHANGING, *sum(UNLOCKED.values(), ())])


@pytest.mark.parametrize("name", CHANGING)
@pytest.mark.usefixtures("node_in_memory")
def test_the_lock_comes_first(name, monkeypatch, tmp_path):
    new_node(STORAGES["zfs"])
    monkeypatch.setattr(backup, "list_kinds_to_back_up", lambda: [("vm", "web")])
    monkeypatch.setattr(
        backup, "select_backup", lambda *_: SimpleNamespace(guest="web", time="", path=tmp_path)
    )
    # Checking that a backup target is mounted reads nothing of the guest.
    monkeypatch.setattr(mounts, "_list_declared_points", list)
    open_lock = guest_lock._open_lock

    def stop_at_web(guest, folder):
        if guest == "web":
            raise Locked
        return open_lock(guest, folder)

    monkeypatch.setattr(guest_lock, "_open_lock", stop_at_web)
    monkeypatch.setattr(process, "execute", lambda call: pytest.fail(f"{call.argv} ran"))
    with pytest.raises(Locked):
        dispatch(f"{name} {CHANGING[name]}".split())
