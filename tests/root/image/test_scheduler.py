"""Steps run as soon as their inputs exist, and two builds can share a cache."""

from __future__ import annotations

import io
import json
import lzma
import os
import socket
from concurrent.futures import ThreadPoolExecutor
from threading import Barrier, Event

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.core.cache import RESULTS_KEPT, BuildStep, StepCache
from image.core.progress import BuildProgress
from image.pipeline.commands import import_modules
from image.pipeline.scheduler import estimate_remaining, run_steps
from image.rootfs import zfs_modules

PATIENCE = 60


def build(tmp_path, *steps):
    progress = BuildProgress(tmp_path / "logs", out=io.StringIO())
    run_steps(steps, StepCache(tmp_path), progress)
    return progress.out.getvalue()


def test_independent_steps_overlap_and_a_dependent_one_waits(tmp_path):
    both, cache, seen, own = (
        Barrier(2, timeout=PATIENCE),
        StepCache(tmp_path),
        [],
        socket.gethostname(),
    )
    first, second = (BuildStep(name, {}, lambda *_: both.wait()) for name in ("first", "second"))

    def look(*_):
        seen.extend(
            [bool(cache.find(first)), bool(cache.find(second)), run(["uname", "-n"]).stdout]
        )

    last = BuildStep("last", {"a": first.id, "b": second.id}, look)
    assert "min left" in build(tmp_path, last, first, second)
    assert seen == [True, True, "localhost\n"] and socket.gethostname() == own
    assert build(tmp_path, last, first, second).count("from the cache") == 3


def test_a_step_also_waits_for_what_a_cached_step_was_built_from(tmp_path):
    cache, began, seen = StepCache(tmp_path), Event(), []
    node = BuildStep("node", {}, lambda *_: began.wait(0.5))
    installer = BuildStep("installer", {"node": node.id}, lambda *_: None)

    def look(*_):
        seen.append(bool(cache.find(node)))
        began.set()

    cache.make(installer, print)
    build(tmp_path, node, installer, BuildStep("iso", {"installer": installer.id}, look))
    assert seen == [True]


def test_a_failure_keeps_the_work_of_other_steps_and_starts_no_dependent_one(tmp_path):
    def fail(*_):
        raise SlipwayError("no space")

    bad, good = BuildStep("bad", {}, fail), BuildStep("good", {}, lambda *_: None)
    later = BuildStep("later", {"bad": bad.id}, lambda *_: None)
    with pytest.raises(SlipwayError, match="no space"):
        build(tmp_path, bad, good, later)
    assert [x.name for x in (bad, good, later) if StepCache(tmp_path).find(x)] == ["good"]


def test_the_remaining_time_is_that_of_the_longest_chain():
    needs = {"tree": set(), "zfs": set(), "node": {"tree"}, "iso": {"node", "zfs"}}
    assert estimate_remaining(needs, {"tree": 100, "zfs": 400, "node": 30, "iso": 5}) == 405
    assert estimate_remaining(needs, {"tree": 100, "node": 30, "iso": 5}) == 135


def test_a_second_build_waits_for_a_step_and_takes_its_result(tmp_path):
    started, waiting, runs = Event(), Event(), []

    def make(folder, _):
        runs.append(folder)
        started.set()
        assert waiting.wait(PATIENCE)
        (folder / "file").touch()

    step, cache = BuildStep("tree", {}, make), StepCache(tmp_path)
    with ThreadPoolExecutor() as threads:
        first = threads.submit(cache.make, step, print)
        assert started.wait(PATIENCE)
        assert (cache.make(step, lambda _: waiting.set()) / "file").exists()
    assert first.result() == cache.find(step) and len(runs) == 1


def test_a_result_that_another_build_uses_is_not_deleted(tmp_path):
    cache = StepCache(tmp_path)
    used, *newer = (
        BuildStep("tree", {"n": str(n)}, lambda *_: None) for n in range(RESULTS_KEPT + 3)
    )
    with cache.reserve(used):
        os.utime(cache.make(used, print), (1, 1))
        for step in newer[:-1]:
            cache.make(step, print)
        assert cache.find(used)
    cache.make(newer[-1], print)
    assert not cache.find(used)


def test_exported_modules_are_imported_only_for_the_same_inputs(tmp_path, capsys):
    modules = {name: lzma.compress(name.encode()) for name in zfs_modules.MODULES}
    step, cache = BuildStep("zfs-modules", {"zfs-dkms": "2"}, pytest.fail), StepCache(
        tmp_path / "c"
    )
    zfs_modules.write_modules(modules, step.inputs, tmp_path)
    file = tmp_path / zfs_modules.EXPORT_NAME
    other = BuildStep("zfs-modules", {"zfs-dkms": "3"}, pytest.fail)
    import_modules(file, other, cache)
    assert not cache.find(other) and "is not used" in capsys.readouterr().out
    import_modules(file, step, cache)
    assert (cache.find(step) / "modules/zfs.ko.xz").read_bytes() == modules["zfs.ko.xz"]
    assert (cache.find(step) / file.name).read_bytes() == file.read_bytes()
    whole = file.read_bytes()
    for damaged in (
        b"",
        json.dumps(step.inputs).encode(),
        whole[:2000],
        whole.replace(b"7zXZ", b"...."),
    ):
        file.write_bytes(damaged)
        with pytest.raises(SlipwayError, match="no exported OpenZFS modules"):
            import_modules(file, step, cache)
