"""`python3 -m tests.accidents SEED SECONDS [POOL]`: on the node's own storage, or an extra pool."""

from __future__ import annotations

import sys
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.__main__ import make_parser
from agent.guest_model.lxc.query import choose_storage
from agent.node import config
from tests.accidents.container_disks import ContainerDisks
from tests.accidents.containers import Containers
from tests.accidents.machines import Machines
from tests.accidents.node import Node
from tests.accidents.volumes import Volumes


def main(seed: str, seconds: str, pool: str | None = None) -> None:
    """Leaves nothing behind when nothing was lost."""
    # Modules are read once, not for each command.
    make_parser()
    with TemporaryDirectory(dir="/var/tmp") as backups, TemporaryDirectory(dir="/srv") as storages:
        node = Node(Path(backups), seed)
        (for_vms := Path(storages, "vms")).mkdir()
        (for_containers := Path(storages, "containers")).mkdir()
        machines = Machines(node, for_vms)
        node.parts = [Containers(node, choose_storage(config.load(), pool)), machines]
        both, own = list(node.parts), choose_storage(config.load(), pool)
        disks = ContainerDisks(node, own, for_containers, pool or "local")
        node.parts.append(disks)
        with TemporaryDirectory(dir="/srv") as folder:
            node.parts.append(volumes := Volumes(node, Path(folder)))
            output = node.work(float(seconds))
            volumes.end()
        disks.end()
        for guests in both:
            for name in guests.guests:
                guests.end(name)
        for name in machines.storages:
            node.surely("storage", "delete", name)
    print(output)


if __name__ == "__main__":
    main(*sys.argv[1:])
