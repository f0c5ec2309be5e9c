"""What lies on what, with real loop devices."""

from __future__ import annotations

import pytest

from agent.core.process import run
from agent.node.disk.block_stack import BlockStack, _datasets_at


@pytest.fixture
def disk(tmp_path):
    """A disk with a partition table of its own file system, mounted."""
    image, place = tmp_path / "image", tmp_path / "mounted"
    with image.open("wb") as file:
        file.truncate(32 << 20)
    run(["mkfs.ext4", "-q", image])
    device = run(["losetup", "--find", "--show", image]).stdout.strip()
    place.mkdir()
    try:
        run(["mount", device, place])
        yield device, place
        run(["umount", place])
    finally:
        run(["losetup", "--detach", device])


def test_a_file_lies_on_its_file_system_and_its_disk(disk):
    device, place = disk
    file = place / "web.qcow2"
    file.touch()
    link = place / "link"
    link.symlink_to(file)
    stack = BlockStack()
    assert {str(file), device} <= stack.below(link)
    assert device in stack.below(place)
    assert stack.below(device) == {device}


def test_what_is_elsewhere_does_not_lie_there(disk, tmp_path):
    device, _ = disk
    other = tmp_path / "other"
    other.touch()
    assert device not in BlockStack().below(other)


def test_datasets_lie_in_their_parents():
    assert BlockStack().below("tank/guests/web") == {"tank", "tank/guests", "tank/guests/web"}
    assert list(_datasets_at("/dev/zd0")) == []
