"""Prints the manual's table of what each type of storage can do: python3 -m tests.storage_table"""

from pathlib import Path
from unittest.mock import patch

from agent.guest_model.lxc.query import describe_storage
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.node.hypervisor import Pool
from agent.node.storage import Directory
from agent.storage.model import KINDS
from agent.storage.volumes.model import QCOW2, RAW, Ability
from agent.storage.volumes.query import NodeStorages

SETTINGS = {
    "path": Path("/srv"),
    "volume_group": "a",
    "thin_pool": "a",
    "dataset": "a",
    "pool": "a",
}


def describe(volume):
    if volume is None:
        return "Not possible"
    lacks = [each.value for each in Ability if each in volume.lacks]
    return f"No {'; no '.join(lacks)}" if lacks else "Everything"


def describe_type(name):
    storage = KINDS[name].model_construct(**SETTINGS)
    folder = str(storage.folder(name) or "")
    storages = NodeStorages({name: Pool(name, storage.POOL, True, folder, 0, 0)}, {name: storage})
    with (
        patch("agent.storage.reachability.find_reachable_server", return_value="server"),
        patch("agent.storage.volumes.query.is_unmounted_storage", return_value=False),
        patch("agent.node.hypervisor.find_volume_path", return_value=""),
    ):
        block = storages.get_volume(name, "a", QCOW2 if folder or name == "gluster" else RAW)
    files = describe_storage(name, storage)
    return f"`{name}`", describe(block), describe(files and ContainerVolumes(files)["a"])


def format_table():
    subvolume = ContainerVolumes(Directory(path=Path("/srv")))["a"]
    btrfs = ("btrfs root or extra pool", describe_type("directory")[1], describe(subvolume))
    rows = (("Storage", "VM disks", "Container disks"), btrfs, *map(describe_type, KINDS))
    head, *body = (f"| {' | '.join(row)} |\n" for row in rows)
    return "".join((head, "|---|---|---|\n", *body))


if __name__ == "__main__":
    print(format_table(), end="")
