"""One container's whole lifecycle, for a cluster with shared storage or a single installed node."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from agent.core.process import ProcessResult
from image.tryout.wait import wait_until
from tests.lab.containers import COMMAND_LIMIT, TEMPLATE
from tests.lab.login import Login

NAME, CLONE, PROBE = "shop", "shop-copy", "/srv/orders"
KEY_FILE, BACKUPS = "/root/shop-key", "/var/tmp"
FIND_DISKS = (
    "{ find /var/lib/slipway/storages /var/lib/libvirt/images -maxdepth 3; zfs list -Ht all; "
    f"lvs; losetup; }} 2>/dev/null | grep container-{NAME}; ls -d /var/lib/lxc/{NAME}* 2>/dev/null"
)


@dataclass(frozen=True)
class Sequence:
    """nodes: by name; the first has the template, and the last gives the commands.

    storage: the shared storage, if there are several nodes; limits: the kernel can enforce them.
    """

    nodes: Mapping[str, Login]
    storage: str = ""
    limits: bool = True

    def slipway(self, line: str, *more: str, check: bool = True) -> ProcessResult:
        argv = ["slipway", *line.split(), *more]
        return [*self.nodes.values()][-1].run(argv, check=check, limit=COMMAND_LIMIT)

    def show(self, name: str = NAME) -> dict[str, Any]:
        return json.loads(self.slipway(f"container show {name} --json").stdout)

    def inside(self, script: str, name: str = NAME) -> str:
        return self.slipway(f"container exec {name} -- sh -c", script).stdout.strip()

    def run(self) -> None:
        self.create()
        self.resize()
        self.break_and_restore()
        self.clone()
        if self.storage:
            self.migrate_and_manage()
        self.delete()

    def create(self) -> None:
        first, login = next(iter(self.nodes.items()))
        login.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", KEY_FILE])
        key = login.run(["cat", f"{KEY_FILE}.pub"]).stdout.strip()
        place = f"--storage {self.storage} --node {first}" if self.storage else ""
        create = f"container create {NAME} --template {TEMPLATE} --disk 1G --volume /srv:128M"
        self.slipway(f"{create} {place} --start --ssh-key", key)
        assert self.inside("cat /root/.ssh/authorized_keys") == key
        self.inside(f"echo 42 >{PROBE}; sync")

    def resize(self) -> None:
        self.slipway(f"container disk resize {NAME} /srv +128M")
        assert [disk["size_bytes"] >> 20 for disk in self.show()["disks"]] == [1024, 256]
        assert int(self.inside("df --output=size -BM /srv").split()[-1][:-1]) > 200
        if self.limits:
            self.slipway(f"container set {NAME} --memory 300M --cores 2")
            assert self.inside("grep MemTotal /proc/meminfo").split()[1] == str(300 << 10)
        assert self.show()["pending"] == []

    def break_and_restore(self) -> None:
        """Raw files have no snapshots, so a backup takes their place."""
        taken = self.slipway(f"container snapshot {NAME} before", check=False)
        if taken.status:
            assert self.storage and "cannot make snapshots" in taken.stderr, taken
            self.slipway(f"backup run {NAME} --to {BACKUPS}")
        node = self.show()["node"]
        self.inside(f"rm {PROBE} /etc/hostname")
        self.slipway(f"container stop {NAME}")
        if taken.status:
            self.slipway(f"container delete {NAME}")
            self.slipway(f"backup restore {NAME} --from {BACKUPS} --node {node}")
        else:
            self.slipway(f"container rollback {NAME} before")
        self.slipway(f"container start {NAME}")
        assert self.inside(f"cat {PROBE} /etc/hostname").split() == ["42", NAME]

    def clone(self) -> None:
        self.slipway(f"container clone {NAME} {CLONE}0")
        self.slipway(f"container rename {CLONE}0 {CLONE}")
        if self.storage:
            self.slipway(f"container disk move {CLONE} /srv local")
        self.slipway(f"container start {CLONE}")
        if self.storage:
            self.migrate(CLONE)
        assert self.inside(f"cat {PROBE} /etc/hostname", CLONE).split() == ["42", CLONE]

    def migrate(self, name: str) -> None:
        node = self.show(name)["node"]
        target = next(other for other in self.nodes if other != node)
        self.inside(f"echo {target} >/srv/last", name)
        self.slipway(f"container migrate {name} {target}")
        assert (self.show(name)["node"], self.inside("cat /srv/last", name)) == (target, target)
        assert name not in self.nodes[node].run(["lxc-ls", "--active", "-1"]).stdout.split()

    def migrate_and_manage(self) -> None:
        self.migrate(NAME)
        self.slipway(f"ha add {NAME}")

        def is_started() -> bool | None:
            guests = json.loads(self.slipway("ha list --json").stdout)["guests"]
            return any((x["name"], x["state"]) == (NAME, "started") for x in guests) or None

        wait_until(is_started, COMMAND_LIMIT, "Pacemaker to find the container", where=NAME)
        self.slipway(f"container set {NAME} --tags managed")
        self.slipway(f"container disk add {NAME} /var/more 64M")
        assert self.show()["pending"] == ["disk /var/more"]
        self.migrate(NAME)
        found = self.show()
        assert (found["ha"], found["pending"], found["metadata"]["tags"]) == (True, [], ["managed"])
        self.inside("mountpoint /var/more")

    def delete(self) -> None:
        for name in (CLONE, NAME):
            self.slipway(f"container stop {name}")
            self.slipway(f"container delete {name}")
        for login in self.nodes.values():
            assert login.run(["sh", "-c", FIND_DISKS], check=False).stdout == ""
