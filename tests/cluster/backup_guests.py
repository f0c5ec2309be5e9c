"""A cluster whose guests write known data, for the tests of backups."""

from __future__ import annotations

import re
from pathlib import Path

from agent.core.process import run
from tests.cluster.guests import blank_host, start_bridge, start_libvirt
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import define, domain
from tests.cluster.node import Node
from tests.places import TOP

PAGE = (TOP / "docs/backup.md").read_text()
SHARE = "/srv/share"
IMAGES = "/var/lib/libvirt/images"
DISK = (
    "<disk type='file' device='disk'><driver name='qemu' type='{}'/><source file='{}'/>"
    "<target dev='vda' bus='virtio'/></disk>"
)
PASSPHRASE = "only the administrator knows"
STEP_SECONDS = 1200.0


def blocks(text: str) -> list[str]:
    """The scripts of a part of the page."""
    found = re.findall(r"^( *)```sh\n(.*?)^ *```", text, re.MULTILINE | re.DOTALL)
    return [script.replace(f"\n{indent}", "\n").strip() for indent, script in found]


def type_in(node: Node, line: str, answers: str = "") -> str:
    """What a person does as root, at a terminal that only answers questions."""
    argv = ["setsid", "--wait", "bash", "-euo", "pipefail", "-c", line]
    return node.run(argv, input=answers, timeout=STEP_SECONDS).stdout


def new_cluster(lab: Laboratory, share: Path, count: int) -> list[Node]:
    """So many installed nodes, one cluster."""
    made: list[Node] = []
    for number in range(1, count + 1):
        node = blank_host(lab, number)
        (node.root / SHARE.lstrip("/")).mkdir()
        run(["mount", "--bind", share, node.root / SHARE.lstrip("/")])
        node.boot()
        if made:
            done = lab.join(node, lab.token(made[0], "--node", node.name))
            assert done.status == 0, done.stdout + done.stderr
        else:
            lab.create(number)
        made.append(node)
    wait_online(made[0], {node.name for node in made})
    for node in made:
        start_bridge(node)
        start_libvirt(node)
    return made


def make_machine(node: Node, name: str, form: str) -> None:
    """A machine whose disk says something."""
    disk = f"{IMAGES}/{name}.img"
    node.run(["qemu-img", "create", "-f", form, disk, "8M"])
    node.run(["qemu-io", "-f", form, "-c", f"write -P {len(name)} 1M 64k", disk])
    define(node, domain(name, DISK.format(form, disk)))


def pattern(node: Node, name: str) -> str:
    """Whether the disk of a machine says what it said, by qemu-io."""
    xml = node.run(["virsh", "dumpxml", name]).stdout
    (disk,) = re.findall(r"<source file='([^']+)'", xml)
    read = f"read -P {len(name)} 1M 64k"
    return node.run(["qemu-io", "-r", "-U", "-c", read, disk]).stdout
