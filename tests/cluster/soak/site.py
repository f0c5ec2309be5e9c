"""Three members with watchdogs, small system disks, the API, and HA-managed VMs that write."""

import json
import re
import time
from contextlib import ExitStack, contextmanager
from dataclasses import dataclass
from itertools import groupby

from agent.cluster.pacemaker.fencing import choose_timeouts
from agent.core.errors import CommandFailed
from agent.core.process import run
from agent.ownership import unfinished
from image.tryout.wait import wait_until
from tests.cluster.api import is_serving
from tests.cluster.ceph_steps import sh
from tests.cluster.guests import BRIDGE, Shell, start_bridge
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import Laboratory, laboratory, online
from tests.cluster.members import NAS, blank_with_share, read_json, running, start_hosts
from tests.cluster.person import add_account, cable
from tests.cluster.watchdog import watchdog
from tests.lab import writers

WRITERS = ("db", "web")
ACCOUNTS = {"shell": "sudo", "script": "sudo", "mover": "slipway-operators"}
SECONDS = 420
QEMU_LOGS = "var/log/libvirt/qemu"
LIST_NOTES = f"ls {unfinished.FOLDER}/*.json {unfinished.VOLATILE}/*.json 2>/dev/null || :"


def log(*words):
    print(time.strftime("%T"), *words, flush=True)


@dataclass
class Site:
    lab: Laboratory

    @property
    def members(self):
        return list(self.lab.nodes.values())

    @property
    def share(self):
        return self.lab.folder / "nas"

    def locate_logs(self, node):
        """This evidence is outside the node, whose disk fills up."""
        return self.lab.folder / "logs" / node.name

    def wait(self, condition, what):
        """Return the condition's first true value. Its commands may fail until then."""

        def attempt():
            try:
                return condition() or None
            except CommandFailed as error:
                return log(f"waiting for {what}:", error)

        return wait_until(attempt, SECONDS, what, where="the site", interval=2)

    def recover(self):
        """Give members their power back, as after a reset, and wait until the cluster is idle."""

        def boot_and_check():
            for node in self.members:
                if node.ended():
                    node.boot()
            try:
                return self.is_settled()
            except (AssertionError, IndexError, OSError):
                # Pacemaker can reject a member's first join after a power cut, and fence it.
                if not (off := [node.name for node in self.members if node.ended()]):
                    raise
                return log("reset during the recovery:", *off)

        self.wait(boot_and_check, "all members to be online, and all tasks to end")

    def is_settled(self):
        names = {node.name for node in self.members}
        for node in self.members:
            if node.run(["ip", "link", "show", BRIDGE], check=False).status:
                start_bridge(node)
        if not all(online(node) == names and is_serving(node) for node in self.members):
            return False
        sh(self.members[0], "crm_resource --wait")
        if any(sh(node, LIST_NOTES) for node in self.members):
            return False
        found = read_json(self.members[0], "task", "list")
        return not found["errors"] and all(x["state"] != "running" for x in found["tasks"])

    def read_writes(self, name):
        """Return each number that a VM has confirmed, with the node on which it did."""
        logs = {node.name: (self.locate_logs(node) / name).read_text() for node in self.members}
        found = {node: re.findall("(?m)^([0-9A-F]{4}) $", text) for node, text in logs.items()}
        return sorted((int(word, 16), node) for node, words in found.items() for word in words)

    def check_writer(self, name):
        before = self.read_writes(name)
        self.wait(lambda: self.read_writes(name) != before, f"{name} to write")
        numbers, nodes = zip(*self.read_writes(name), strict=True)
        assert len(set(numbers)) == len(numbers), f"{name} has lost a write"
        # Two instances would take turns, unless QEMU's lock of the image has refused the second.
        turns = "".join("ls"[len(list(turn)) < 3] for _, turn in groupby(nodes))
        assert "sss" not in turns, f"{name} has run twice"
        for path in self.lab.folder.glob(f"logs/*/{name}.log"):
            assert "Is another process using the image" not in path.read_text(), path
        assert sum(name in running(node) for node in self.members) == 1

    def list_alerts(self):
        """A fencing is meant to be reported for a day, and repeated restarts for an hour.

        The site has no backup job, which is reported for whichever nodes have guests.
        """
        done = self.members[0].run(["slipway", "problems", "--json"], check=False)
        names = {each["name"] for each in json.loads(done.stdout) if each["level"] != "info"}
        return {name for name in names if not re.search("/(fenced|unscheduled)$|restarts/", name)}


def add_member(site, number, mounts):
    disk, folder = site.lab.folder / f"disk{number}", site.lab.folder / f"node{number}"
    run(["mkfs.ext4", "-q", "-m0", disk, "4G"])
    run(["mount", "--mkdir", "-o", "loop", disk, folder])
    mounts.callback(run, ["umount", "--lazy", folder])
    node = blank_with_share(site.lab, number, site.share, guests=True)
    (logs := site.locate_logs(node)).mkdir(parents=True)
    run(["mount", "--bind", "--mkdir", logs, node.root / QEMU_LOGS])
    for name in WRITERS:
        run(["touch", logs / name, inside := node.root / writers.LOG.format(name).lstrip("/")])
        run(["mount", "--bind", logs / name, inside])
    run(["mount", "-t", "tmpfs", "tmp", node.root / "tmp"])
    node.boot()
    for name, group in ACCOUNTS.items():
        add_account(node, name, group)
    return node


@contextmanager
def open_site():
    with ExitStack() as mounts, laboratory("soak") as lab, ExitStack() as stack:
        site = Site(lab)
        site.share.mkdir()
        members = [add_member(site, number, mounts) for number in (1, 2, 3)]
        for node in members:
            stack.enter_context(watchdog(node, choose_timeouts(len(members)).watchdog))
        lab.form(members, kit := lab.kit(lab.nodes, ha=True))
        start_hosts(members)
        for node in members:
            sh(node, f"virsh pool-define-as nas dir --target {NAS}; virsh pool-autostart nas")
            sh(node, "virsh pool-start nas")
            sh(node, "systemctl enable --now slipway-api.socket slipway-watch.service")
        for name, node in zip(WRITERS, members):
            writers.make_disk(site.share / name)
            writers.define_machine(Shell(node), name, writers.in_file(f"{NAS}/{name}"))
        wait_until_kit_is_closed(members, kit)
        for name, node in zip(WRITERS, members):
            sh(node, f"slipway ha add {name}")
        sh(members[0], "slipway api enable")
        stack.enter_context(cable(lab.switch))
        site.recover()
        yield site
