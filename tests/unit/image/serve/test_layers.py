"""A group or machine replaces the site's choices, and inherits only what still applies."""

from __future__ import annotations

import tomllib
from pathlib import Path
from typing import Any

import pytest

from image.serve.layers import merge_layers
from image.serve.load_site import load_site
from image.serve.preview import preview_answer
from image.serve.site_check import find_site_problems
from image.serve.templates import render_tree
from installer.answers.load import answer_schema_index
from installer.inventory.files import read_inventory_file
from installer.plan.planner import make_plan
from tests.places import TOP

STATIC = 'source = "from-answer", cidr = "192.0.2.9/24", gateway = "192.0.2.1", dns = "192.0.2.2"'
ZFS = 'filesystem = "zfs", zfs.raid = "raid1"'
# The table, its keys in each layer, and the result. "" stands for the last layer alone.
CASES = [
    ("disk-setup", ['filter.ID_MODEL = "A*"', 'filter.ID_SERIAL = "1"'], ""),
    ("disk-setup", ['select = { bus = "ata", count = 2 }', 'select.serial = "1"'], ""),
    ("disk-setup", ["select.count = 1", 'disk-list = ["sda"]', 'filter.ID_WWN = "1"'], ""),
    ("disk-setup", ['filter.A = "1", filter-match = "all"', "select.count = 1"], ""),
    ("disk-setup", ['disk-list = ["0x1"], multipath = true', "select.count = 1"], ""),
    (
        "disk-setup",
        ['filter.A = "1", filter-match = "all"', 'filter = { B = "2", C = "3" }'],
        'filter = { B = "2", C = "3" }, filter-match = "all"',
    ),
    ("disk-setup", [ZFS, 'filesystem = "ext4"'], ""),
    ("disk-setup", [ZFS, "filesystem = \"{{ 'xfs' }}\""], 'filesystem = "xfs"'),
    ("disk-setup", [ZFS, 'filesystem = "ZFS"'], 'filesystem = "ZFS", zfs.raid = "raid1"'),
    ("disk-setup", [ZFS, 'filesystem = "ext4"', 'filesystem = "zfs"'], ZFS),
    ("disk-setup", [ZFS, "zfs.ashift = 13"], f"{ZFS}, zfs.ashift = 13"),
    ("disk-setup", ['filesystem = "ext4", lvm.maxvz = 0', ZFS], ""),
    (
        "disk-setup",
        ['filesystem = "ext4", lvm.maxvz = 0', 'filesystem = "xfs"'],
        'filesystem = "xfs", lvm.maxvz = 0',
    ),
    # Conflicts that one layer causes stay, so that validation reports them.
    ("disk-setup", [ZFS, 'filesystem = "ext4", zfs.raid = "raid1"'], ""),
    ("disk-setup", ["select.count = 2", 'disk-list = ["sda"], select.count = 1'], ""),
    ("disk-setup.zfs", ['raid = "raid10", vdev-width = 3', 'raid = "raid1"'], ""),
    ("disk-setup.encryption", ['unlock = "tang", tang = [{ url = "x" }]', 'unlock = "tpm2"'], ""),
    ("network", ['filter.ID_BUS = "pci"', 'filter.ID_PATH = "pci-1"'], ""),
    ("network", ['interface.driver = "igb"', 'interface.mac = "52:*"'], ""),
    ("network", ['filter.ID_BUS = "pci"', 'interface = "eno1"'], ""),
    # The pool gives no address to a machine that does not use it.
    ("network", ['source = "from-answer", cidr = "{{ address() }}"', 'source = "from-dhcp"'], ""),
    ("network", [STATIC, 'source = "from-dhcp"'], ""),
    ("network", [STATIC, 'source = "dhcp"'], 'source = "dhcp", dns = "192.0.2.2"'),
    ("network", [STATIC, STATIC.replace("from-answer", "dhcp")], ""),
    ("network", ['source = "dhcp", cidr = "a"', 'source = "dhcp"'], 'source = "dhcp", cidr = "a"'),
    ("network", [STATIC, 'source = "from-dhcp"', 'source = "from-answer"'], STATIC),
    ("global", ['root-password = "plain text"', 'root-password-hashed = "$6$"'], ""),
    ("cluster", ['mode = "create", name = "lab", ha = true', 'mode = "join", token = "t"'], ""),
    ("guest-networks.shop", ['vlan = 7, bridge = "vmbr0"', 'nat = "10.0.0.1/24"'], ""),
    (
        "storages.big",
        ['type = "nfs", server = "nas", export = "/a"', 'type = "smb", server = "b", share = "c"'],
        "",
    ),
]


def parse(table: str, keys: str) -> dict[str, Any]:
    return tomllib.loads(f"{table} = {{ {keys} }}")


@pytest.mark.parametrize(("table", "layers", "result"), CASES)
def test_what_a_later_table_inherits(table: str, layers: list[str], result: str) -> None:
    tree = merge_layers([((), parse(table, keys)) for keys in layers])
    assert render_tree(tree, {}, answer_schema_index()) == parse(table, result or layers[-1])


@pytest.mark.parametrize("spelling", ["disk-setup", "disk_setup"])
def test_the_older_spelling_of_a_key_replaces_it_too(spelling: str) -> None:
    site = parse("disk-setup", 'filesystem = "ext4", disk-list = ["sda", "sdb"]')
    tree = merge_layers([((), site), ((), parse(spelling, 'disk_list = ["sdc"]'))])
    expected = parse("disk-setup", 'filesystem = "ext4", disk-list = ["sdc"]')
    assert render_tree(tree, {}, answer_schema_index()) == expected


def test_a_machine_of_the_example_erases_only_the_disk_that_it_names(tmp_path: Path) -> None:
    lines = (TOP / "examples/site.toml").read_text().splitlines()
    rule = 'disk-setup.filter = { ID_MODEL = "Example_*" }'
    lines = [rule if line.startswith("disk-setup.select") else line for line in lines]
    lines += [
        'answer.wipe = "selected"',
        'answer.disk-setup.filesystem = "zfs"',
        'answer.disk-setup.zfs.raid = "raid0"',
        'answer.disk-setup.filter.ID_SERIAL_SHORT = "EXAMPLE0002"',
    ]
    (tmp_path / "site.toml").write_text("\n".join(lines))
    loaded = load_site(tmp_path / "site.toml")
    assert find_site_problems(loaded) == ()
    rendered, _ = preview_answer(loaded, tmp_path / "state", "db1")
    plan = make_plan(rendered.answer, read_inventory_file(TOP / "examples/inventory.json"))
    assert [disk.serial for disk in plan.disks if disk.use != "untouched"] == ["EXAMPLE0002"]
