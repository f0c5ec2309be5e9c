"""The progress of real programs."""

import subprocess

import pytest

from agent.storage.volumes.meters import make_archive_meter, plan_metered_copy

MIB = 1 << 20


def test_the_meters_follow_a_program_that_reads_a_file(tmp_path):
    source = tmp_path / "source"
    source.write_bytes(bytes(8 * MIB))
    archive, copy = make_archive_meter(source), plan_metered_copy("dd", total=8 * MIB).meter
    argv = ["dd", f"if={source}", "bs=1M", "status=none"]
    with subprocess.Popen(argv, stdout=subprocess.PIPE) as program:
        # The full pipe holds dd in its third block.
        program.stdout.read(2 * MIB + 1)
        assert archive.read() == (3 * MIB, 8 * MIB)
        done, total = copy.read()
        assert done >= 3 * MIB and total == 8 * MIB
        program.stdout.read()
    with pytest.raises(OSError):
        archive.read()
