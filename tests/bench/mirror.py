"""Compares a volume on a mirror with a bare DRBD device and a local disk. It runs in a VM."""

import statistics
from dataclasses import replace

from agent.core.cli_table import format_table
from agent.core.command_plan import run_plan
from agent.core.process import run
from agent.storage.volumes.query import read_storages
from tests.bench.writes import LOADS, MIB, ROUNDS, VOLUME_MIB, measure
from tests.kernel.mirror import NAME, on
from tests.kernel.node import add_storage, sh, take_disk

# The emulated CPUs are slow, so each round has this fraction of the writes.
DIVISOR = 4


def start_bare(number):
    """It has one primary, and DRBD's defaults."""
    disk, places = take_disk(), f"10.9.0.{number}:7000 10.9.0.{3 - number}:7000"
    sh(f"drbdmeta --force 0 v08 {disk} internal create-md")
    for words in ("new-resource bare", "new-minor bare 0 0", f"attach 0 {disk} {disk} internal"):
        sh(f"drbdsetup {words}")
    sh(f"drbdsetup connect bare {places} --protocol=C")


def compare():
    add_storage(NAME)
    volume = read_storages().get_volume(NAME, "bench")
    run_plan(volume.plan_allocate(VOLUME_MIB * MIB // DIVISOR))
    for number in (1, 2):
        on(number, start_bare, number)
    for words in ("wait-connect 0", "new-current-uuid 0 --clear-bitmap", "primary 0"):
        sh(f"drbdsetup {words}")
    targets, rows = (take_disk(), "/dev/drbd0", volume.source.path), []
    for load in (replace(each, count=each.count // DIVISOR) for each in LOADS):
        rounds = [[measure(run, each, load) for each in targets] for _ in range(ROUNDS)]
        local, bare, mirror = (statistics.median(each) for each in zip(*rounds, strict=True))
        figures = (f"{each:.0f} {load.unit}" for each in (local, bare, mirror))
        rows.append((load.title, *figures, f"{mirror / local:.2f}", f"{mirror / bare:.2f}"))
    header = ("writes", "local disk", "bare DRBD", "mirror", "mirror / local", "mirror / bare")
    return format_table(header, rows)
