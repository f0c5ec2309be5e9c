"""A write of unknown size stops at the reserve."""

import shutil

import pytest

from agent.core.command_plan import command, run_plan
from agent.core.process import run
from agent.guests.templates.free_space import reserve_space
from agent.storage.space import Destination, Space, StorageFullError, estimate_data

MIB = 1 << 20
# It writes at the speed of a slow download.
WRITER = "import os, time\nwhile os.write(1, bytes(65536)): time.sleep(0.002)"


def test_a_writer_is_stopped_at_the_reserve(tmp_path):
    run(["mount", "-t", "tmpfs", "-o", "size=400m", "small", tmp_path])
    try:
        run(["fallocate", "--length=378M", tmp_path / "guests"])
        write = command("sh", "-c", 'exec python3 -c "$0" >"$1"', WRITER, tmp_path / "new")
        with pytest.raises(StorageFullError, match="stopped at the reserve"):
            run_plan([Destination.at(tmp_path).guard(write)])
        assert 0 < shutil.disk_usage(tmp_path).free <= 20 * MIB
    finally:
        run(["umount", tmp_path])


def test_a_file_system_that_reports_no_size_is_not_full(tmp_path):
    run(["mount", "-t", "tmpfs", "-o", "size=0", "unmeasured", tmp_path])
    try:
        assert shutil.disk_usage(tmp_path) == (0, 0, 0)
        write = command("fallocate", "--length=1M", tmp_path / "new")
        run_plan([Destination.at(tmp_path).guard(write, MIB)])
        reserve_space(tmp_path / "new", MIB, 2 * MIB)
        assert (tmp_path / "new").stat().st_blocks * 512 == 2 * MIB
    finally:
        run(["umount", tmp_path])


def test_the_reserve_is_a_twentieth_up_to_2_gib():
    assert [Space(total, 0).reserve for total in (100 * MIB, 1 << 40)] == [5 * MIB, 2 << 30]


@pytest.mark.parametrize("share", [0, 0.1, 0.5, 1])
def test_the_estimate_of_a_disks_data_is_low_but_close(share):
    size = 10_000 * MIB
    found = estimate_data(size, lambda offset, length: bytes([offset < size * share]) * length)
    assert share - 0.25 <= found / size <= share
