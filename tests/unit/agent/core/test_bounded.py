from pathlib import Path

import pytest

from agent.core.bounded import TooLarge, read_bounded
from agent.core.errors import SlipwayError


def test_a_file_at_the_limit_is_read_and_one_more_byte_is_rejected(tmp_path):
    path = tmp_path / "file"
    path.write_bytes(b"x" * 1024)
    assert read_bounded(path, 1024) == b"x" * 1024
    with pytest.raises(TooLarge, match="larger than 1023 B"):
        read_bounded(path, 1023)


def test_an_endless_device_is_rejected():
    with pytest.raises(TooLarge, match="/dev/zero: the file is larger than 1 MiB"):
        read_bounded(Path("/dev/zero"), 2**20)


def test_a_directory_is_an_error_with_its_path(tmp_path):
    with pytest.raises(SlipwayError, match=f"{tmp_path}: cannot be read: Is a directory"):
        read_bounded(tmp_path, 1024)
