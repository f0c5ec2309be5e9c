"""The firmware's boot entries, as efibootmgr has listed them: a machine that was installed on two
disks, and is installed again over the network.
"""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path

import pytest

from agent.core.process import ProcessResult
from agent.node.boot import esp as executor
from agent.node.boot.esp import Esp, add_uefi_boot_entry
from agent.node.boot.firmware import (
    order_current_first,
    parse_boot_entries,
    select_outdated_entries,
)
from tests.places import DATA

LISTED = (DATA / "efibootmgr/listed").read_text()
# The first disk's ESP was made anew; the second still has that of the last installation.
OLD, NEW = "22222222-2222-3333-4444-555555555555", "33333333-2222-3333-4444-555555555555"
CREATE = ["--create", "--disk", "/dev/sda", "--part", "2"]
CREATE += ["--label", "Slipway", "--loader", r"\EFI\slipway\shimx64.efi"]


def test_entries_of_this_esp_and_of_esps_that_are_gone_are_outdated() -> None:
    entries = parse_boot_entries(LISTED)
    assert select_outdated_entries(entries, {OLD: "/dev/sdb2", NEW: "/dev/sda2"}, "/dev/sda2") == [
        "0001",
        "000A",
    ]
    assert select_outdated_entries(entries, {OLD: "/dev/sdb2"}, "/dev/sdb2") == [
        "0001",
        "0002",
        "000A",
    ]


def test_what_the_machine_came_from_is_first_again() -> None:
    entries = parse_boot_entries(LISTED)
    assert order_current_first(entries) == ("0003", "0002", "0001", "0000", "000A")
    assert order_current_first(replace(entries, order=())) == ("0003",)


@pytest.mark.parametrize("gone", ["BootCurrent: 0003\n", "Boot0003* UEFI"])
def test_without_its_entry_the_order_stays(gone: str) -> None:
    entries = parse_boot_entries(LISTED.replace(gone, ""))
    assert order_current_first(entries) == entries.order


@pytest.mark.parametrize("stay_first", [False, True])
def test_an_entry_takes_the_place_of_older_ones(
    stay_first: bool, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    asked: list[list[str]] = []

    def efibootmgr(argv: list[str]) -> ProcessResult:
        if argv[1:]:
            asked.append(argv[2:])
        return ProcessResult(tuple(argv), 0, "" if argv[1:] else LISTED, "")

    monkeypatch.setattr(executor, "run", efibootmgr)
    monkeypatch.setattr(executor, "PARTITIONS", tmp_path)
    for guid, partition in {OLD: "/dev/sdb2", NEW: "/dev/sda2"}.items():
        (tmp_path / guid).symlink_to(partition)
    esp = Esp("1A2B-3C4D", "/dev/sda2", "/dev/sda", 2, bios=True)
    assert add_uefi_boot_entry(esp, stay_first=stay_first) == ""
    deleted = [["--delete-bootnum", "--bootnum", number] for number in ("0001", "000A")]
    order = [["--bootorder", "0003,0002,0001,0000,000A"]] if stay_first else []
    assert asked == [*deleted, CREATE, *order]
