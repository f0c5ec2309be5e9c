"""One container's whole lifecycle, for a cluster with shared storage or a single installed node."""

from __future__ import annotations

import json
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Any

from agent.core.process import ProcessResult
from image.tryout.wait import wait_until
from tests.lab.containers import COMMAND_LIMIT, TEMPLATE
from tests.lab.login import Login, ssh_to_guest

NAME, CLONE, PROBE = "shop", "shop-copy", "/srv/orders"
KEY_FILE, ADDRESS, FILES = "/root/shop-key", "10.0.2.90", "shop-files"
CAP_SYS_RESOURCE = 24
# The template has no SSH server, and the tests have no archive of packages. The node's server fits.
COPY_SSH_SERVER = f"""set -e
programs="/usr/sbin/sshd /usr/lib/openssh/sshd-* /usr/bin/ssh-keygen"
{{ ls $programs; ldd $programs | grep -o '/lib/[^ :]* '; }} | tr -d ' ' | sort -u |
    tar --create --dereference --files-from - |
    slipway container exec {NAME} -- tar --extract --skip-old-files --directory /"""
START_SSH_SERVER = """set -e
useradd --system sshd
mkdir -p /etc/ssh
ssh-keygen -q -t ed25519 -N '' -f /etc/ssh/ssh_host_ed25519_key
until systemd-run -p RuntimeDirectory=sshd /usr/sbin/sshd -D -f /dev/null; do sleep 1; done"""
FIND_DISKS = (
    "{ find /var/lib/slipway/storages /var/lib/libvirt/images /var/lib/shop-files -maxdepth 3; "
    f"zfs list -Ht all; lvs; losetup; }} 2>/dev/null | grep container-{NAME}; "
    f"ls -d /var/lib/lxc/{NAME}* 2>/dev/null"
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
        self.log_in()
        self.resize(NAME)
        self.change_limits()
        self.break_and_roll_back(NAME)
        self.clone()
        if self.storage:
            self.migrate(CLONE)
            self.migrate_and_manage()
        else:
            # Its volume is a raw file, which a hook mounts under the AppArmor profile of LXC.
            self.resize(CLONE)
            self.break_and_roll_back(CLONE)
        self.delete()

    @property
    def first(self) -> Login:
        return next(iter(self.nodes.values()))

    def create(self) -> None:
        self.first.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", KEY_FILE])
        key = self.first.output("cat", f"{KEY_FILE}.pub")
        place = f"--storage {self.storage} --node {next(iter(self.nodes))}" if self.storage else ""
        create = f"container create {NAME} --template {TEMPLATE} --disk 1G --volume /srv:128M"
        self.slipway(f"{create} {place} --ip {ADDRESS}/24 --start --ssh-key", key)

    def log_in(self) -> None:
        self.first.run(["sh", "-c", COPY_SSH_SERVER], limit=COMMAND_LIMIT)
        self.inside(START_SSH_SERVER)
        ssh = ssh_to_guest(KEY_FILE, f"root@{ADDRESS}")

        def write_probe() -> str | None:
            script = f"echo 42 >{PROBE} && cat /etc/hostname"
            return self.first.run([*ssh, script], check=False).stdout.strip() or None

        assert wait_until(write_probe, COMMAND_LIMIT, "SSH", where=NAME, interval=2) == NAME

    def resize(self, name: str) -> None:
        """The kernel grows a mounted ext4 only for a process with CAP_SYS_RESOURCE."""
        capabilities = self.first.output("grep", "CapEff", "/proc/self/status").split()[1]
        is_online = int(capabilities, 16) >> CAP_SYS_RESOURCE & 1
        before = self.show(name)["disks"][1]["size_bytes"] >> 20
        if not is_online:
            self.slipway(f"container stop {name}")
        self.slipway(f"container disk resize {name} /srv +128M")
        if not is_online:
            self.slipway(f"container start {name}")
        assert [x["size_bytes"] >> 20 for x in self.show(name)["disks"]] == [1024, before + 128]
        assert int(self.inside("df --output=size -BM /srv", name).split()[-1][:-1]) > before + 64

    def change_limits(self) -> None:
        if self.limits:
            self.slipway(f"container set {NAME} --memory 300M --cores 2")
            assert self.inside("grep MemTotal /proc/meminfo").split()[1] == str(300 << 10)
        assert self.show()["pending"] == []

    def break_and_roll_back(self, name: str) -> None:
        self.slipway(f"container snapshot {name} before")
        self.inside(f"rm {PROBE} /etc/hostname /usr/bin/cat", name)
        self.slipway(f"container stop {name}")
        self.slipway(f"container rollback {name} before")
        self.slipway(f"container start {name}")
        assert self.inside(f"cat {PROBE} /etc/hostname", name).split() == ["42", name]

    def clone(self) -> None:
        self.slipway(f"container clone {NAME} {CLONE}0")
        self.slipway(f"container rename {CLONE}0 {CLONE}")
        if not self.storage:
            self.slipway(f"storage create directory {FILES} --path /var/lib/{FILES}")
        self.slipway(f"container disk move {CLONE} /srv {'local' if self.storage else FILES}")
        self.slipway(f"container start {CLONE}")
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
        self.slipway(f"container snapshot {NAME} managed")
        self.migrate(NAME)
        found = self.show()
        assert (found["ha"], found["pending"], found["metadata"]["tags"]) == (True, [], ["managed"])
        assert found["snapshots"] == ["before", "managed"]
        self.inside("mountpoint /var/more")
        for action, state in (("suspend", "FROZEN"), ("resume", "RUNNING"), ("suspend", "FROZEN")):
            self.slipway(f"container {action} {NAME}")
            query = ("lxc-info", "--name", NAME, "--state", "--no-humanize")
            assert self.nodes[found["node"]].output(*query) == state

    def delete(self) -> None:
        for name in (CLONE, NAME):
            self.slipway(f"container stop {name}")
            self.slipway(f"container delete {name}")
        for login in self.nodes.values():
            assert login.run(["sh", "-c", FIND_DISKS], check=False).stdout == ""
        if not self.storage:
            self.slipway(f"storage delete {FILES}")
