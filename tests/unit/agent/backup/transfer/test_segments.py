"""Which segments get a new stamp, and when stored stamps are trusted."""

from array import array
from types import SimpleNamespace

import pytest
from pydantic import ValidationError

from agent.backup.checksums import DamagedBackupError
from agent.backup.transfer.disks import SavedDisk
from agent.backup.transfer.layout import SEGMENT_BYTES, DiskLayout
from agent.backup.transfer.segments import HOLE, stamp_changed
from agent.backup.transfer.tracking import DAY_NANOSECONDS, DiskState, Tracking
from agent.guest_model.vm import Vm

SIZE = 4 * SEGMENT_BYTES


def test_a_hole_needs_two_queries():
    replies = iter([[(SEGMENT_BYTES, SEGMENT_BYTES + 1)], [(SIZE - 1, SIZE)]])
    export = SimpleNamespace(size=SIZE, list_data=lambda _start, _end: next(replies))
    disk = stamp_changed(export, array("q", [1, 1, 1, 1]), [(1, 4)], 2)
    assert list(disk.stamps) == [1, 2, HOLE, 2]
    assert disk.layout == DiskLayout(size=SIZE, present=((0, 2), (3, 4)))


@pytest.mark.parametrize(
    ("change", "is_valid"),
    [
        ({}, True),
        ({"bitmap": "lost"}, False),
        ({"bitmap": "disabled"}, False),
        ({"node": "other"}, False),
        ({"size": SIZE - 512}, False),
        ({"stamps": ((1, 3),)}, False),
        ({"read_in_full": 64 * DAY_NANOSECONDS}, False),
        ({"read_in_full": 101 * DAY_NANOSECONDS}, False),
    ],
)
def test_any_doubt_causes_a_full_read(change, is_valid):
    vm = Vm("<domain><uuid>9d1c3f0e-52a7-4c5e-8a51-0f6f1f1c2b77</uuid></domain>")
    bitmaps = [{"name": "old", "recording": True}, {"name": "disabled", "recording": False}]
    node = {"node-name": "disk", "dirty-bitmaps": bitmaps}
    old = DiskState(
        node="disk", bitmap="old", size=SIZE, read_in_full=80 * DAY_NANOSECONDS, stamps=((1, 4),)
    )
    tracking = Tracking(vm, 100 * DAY_NANOSECONDS, {})
    assert tracking._is_valid(old.model_copy(update=change), node, SIZE) is is_valid


def test_a_missing_or_short_file_is_not_a_hole(tmp_path):
    disk = SavedDisk(tmp_path, DiskLayout(size=SIZE, present=((1, 3),)))
    (tmp_path / "00000").mkdir()
    (tmp_path / "00000/00000002").write_bytes(b"short")
    assert not any(disk.read_segment(0)) and not any(disk.read_segment(3))
    for segment in (1, 2):
        with pytest.raises(DamagedBackupError):
            disk.read_segment(segment)


@pytest.mark.parametrize("present", [((0, 5),), ((2, 3), (0, 1)), ((2, 1),)])
def test_segments_outside_the_disk_are_rejected(present):
    with pytest.raises(ValidationError):
        DiskLayout(size=SIZE, present=present)
