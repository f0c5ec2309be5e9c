"""A disk as lsblk and wipefs tell it."""

from __future__ import annotations

import json

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import ProcessResult
from agent.node.disk import query
from agent.node.disk.model import Disk
from agent.node.disk.query import find_signatures, parse_disk
from tests.places import DATA

RECORDED = DATA / "util-linux"


def test_a_disk_with_an_array_and_a_volume() -> None:
    (node,) = json.loads((RECORDED / "lsblk-disk.json").read_text())["blockdevices"]
    assert parse_disk(node, ("gpt on /dev/nvme0n1",)) == Disk(
        path="/dev/nvme0n1",
        sectors=1228800,
        sector_bytes=512,
        partitions=("/dev/nvme0n1p1", "/dev/nvme0n1p2", "/dev/nvme0n1p3"),
        contents=("gpt on /dev/nvme0n1",),
        used_by=("/dev/md127", "/dev/mapper/pv2-root"),
        esp="128D-0868",
    )
    with pytest.raises(SlipwayError, match="not a whole disk"):
        parse_disk(node["children"][2], ())


def test_what_is_on_a_disk(monkeypatch: pytest.MonkeyPatch) -> None:
    said = (RECORDED / "wipefs.json").read_text()
    monkeypatch.setattr(query, "run", lambda argv: ProcessResult(tuple(argv), 0, said, ""))
    assert find_signatures(["/dev/sda"]) == (
        "gpt on /dev/sda",
        "PMBR on /dev/sda",
        "vfat on /dev/sda2",
        "zfs_member on /dev/sda3",
    )
