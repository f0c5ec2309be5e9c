"""A VM's life from its creation to its deletion, on one node or in a cluster."""

from __future__ import annotations

import json
from collections.abc import Sequence
from dataclasses import dataclass
from typing import Any

from image.tryout.wait import wait_until
from tests.guest_image import build_guest_image
from tests.lab.login import Login, ssh_to_guest

IMAGE, KEY = "/var/tmp/guest.qcow2", "/root/guest-key"
# The nodes' bridges are in 10.0.2.0/24.
ADDRESSES = {"web": "10.0.2.50", "copy": "10.0.2.51"}
SECONDS = 1800


@dataclass
class VmLife:
    """nodes: by name. Commands run on the last, so in a cluster most of them are forwarded."""

    nodes: dict[str, Login]
    storage: str
    options: Sequence[str] = ()

    def slipway(self, *words: str) -> str:
        return [*self.nodes.values()][-1].run(["slipway", *words], limit=SECONDS).stdout

    def show(self, name: str = "web") -> dict[str, Any]:
        return json.loads(self.slipway("vm", "show", name, "--json"))

    def ssh(self, command: str, name: str = "web") -> str:
        """Run a command in the guest, from its node, as soon as it accepts the key."""
        node = self.nodes[self.show(name)["node"]]
        argv = ssh_to_guest(KEY, f"ann@{ADDRESSES[name]}")

        def answer() -> bool | None:
            ready = "test -e /run/cloud-init/result.json"
            return node.run([*argv, ready], check=False, limit=SECONDS).status == 0 or None

        wait_until(answer, SECONDS * node.patience, "SSH", where=name, interval=5)
        return node.run([*argv, command], limit=SECONDS).stdout.strip()

    def list_volumes(self) -> set[str]:
        found = set()
        for node in self.nodes.values():
            node.output("virsh", "pool-refresh", self.storage)
            found |= set(node.output("virsh", "--quiet", "vol-list", self.storage).split())
        return found

    def live(self) -> None:
        before = self.list_volumes()
        self.create()
        host_key = self.resize()
        self.break_and_roll_back()
        self.clone(host_key)
        if len(self.nodes) > 1:
            self.change_and_migrate_under_ha()
        self.rename_and_delete()
        assert self.list_volumes() == before

    def create(self) -> None:
        (name, first), *others = self.nodes.items()
        first.copy(build_guest_image(), IMAGE)
        first.output("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", KEY)
        for _, node in others:
            key = first.run(["cat", KEY]).stdout
            node.run(["install", "--mode=0600", "/dev/stdin", KEY], input=key)
        self.slipway(
            *("vm", "create", "web", "--image", IMAGE, "--storage", self.storage, "--disk", "2G"),
            *("--memory", "512M", "--cores", "1"),
            *("--user", "ann", "--ip", f"{ADDRESSES['web']}/24"),
            *("--ssh-key", first.output("cat", f"{KEY}.pub"), *self.options),
            *(("--node", name) if others else ()),
        )
        assert self.ssh("hostname") == "web"
        assert ADDRESSES["web"] in self.show()["addresses"]

    def resize(self) -> str:
        """Return the guest's SSH host key, which a change of cloud-init's settings keeps."""
        host_key = self.ssh("cat /etc/ssh/ssh_host_ed25519_key.pub")
        self.slipway("vm", "disk", "resize", "web", "vda", "3G")
        assert int(self.ssh("cat /sys/block/vda/size")) * 512 == 3 << 30
        self.slipway("vm", "set", "web", "--cores", "2", "--search-domain", "example.org")
        assert {"cores", "cloud-init"} <= {each["setting"] for each in self.show()["pending"]}
        self.slipway("vm", "reboot", "web")
        assert (self.ssh("nproc"), self.show()["pending"]) == ("2", [])
        assert self.ssh("cat /etc/ssh/ssh_host_ed25519_key.pub") == host_key
        return host_key

    def break_and_roll_back(self) -> None:
        self.ssh("echo precious > data && sync")
        self.slipway("vm", "snapshot", "web", "before")
        self.ssh("rm data && sudo rm /usr/sbin/sshd && sync")
        self.slipway("vm", "stop", "web", "--force")
        self.slipway("vm", "rollback", "web", "before", "--start")
        assert self.ssh("cat data") == "precious"

    def clone(self, host_key: str) -> None:
        self.slipway("vm", "stop", "web", "--timeout", str(SECONDS))
        self.slipway("vm", "clone", "web", "copy")
        self.slipway("vm", "set", "copy", "--ip", f"{ADDRESSES['copy']}/24")
        self.slipway("vm", "start", "copy")
        assert self.ssh("hostname; cat data", "copy").split() == ["copy", "precious"]
        assert self.ssh("cat /etc/ssh/ssh_host_ed25519_key.pub", "copy") != host_key
        self.slipway("vm", "stop", "copy", "--force")
        self.slipway("vm", "delete", "copy")

    def change_and_migrate_under_ha(self) -> None:
        self.slipway("ha", "add", "web")
        self.slipway("vm", "start", "web")
        boot = self.ssh("cat /proc/sys/kernel/random/boot_id")
        self.slipway("vm", "set", "web", "--tags", "prod", "--memory", "640M")
        self.slipway("vm", "nic", "add", "web")
        source = self.show()["node"]
        target = next(name for name in self.nodes if name != source)
        self.slipway("vm", "migrate", "web", target)
        shown = self.show()
        assert (shown["node"], shown["metadata"]["tags"], len(shown["nics"])) == (
            target,
            ["prod"],
            2,
        )
        assert [each["setting"] for each in shown["pending"]] == ["memory_bytes"]
        assert self.ssh("cat /proc/sys/kernel/random/boot_id; cat data").split() == [
            boot,
            "precious",
        ]

    def rename_and_delete(self) -> None:
        self.slipway("vm", "stop", "web", "--force")
        self.slipway("vm", "rename", "web", "shop")
        shown = self.show("shop")
        assert (shown["ha_managed"], shown["state"]) == (len(self.nodes) > 1, "stopped")
        self.slipway("vm", "delete", "shop")
        for node in self.nodes.values():
            defined = node.output("virsh", "list", "--all", "--name").split()
            assert not {"web", "shop"} & set(defined)
