"""Run the build's steps, each as soon as the steps that it needs have finished."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from concurrent.futures import FIRST_COMPLETED, Future, ThreadPoolExecutor, wait
from graphlib import TopologicalSorter

from image.core.cache import BuildStep, StepCache
from image.core.progress import BuildProgress
from image.core.reproducible import hide_host_name

# The steps' durations on two cores, in seconds, for a cache that has not run them yet.
TYPICAL_SECONDS = {"zfs-modules": 400, "packages": 120, "debian-template": 30, "live": 40}
TYPICAL_SECONDS |= {"node": 30, "zfs": 15, "zfs-packages": 10, "ceph": 30, "zfs-ceph": 15}
OTHER_STEP_SECONDS = 5
REDRAW_SECONDS = 1

Dependencies = Mapping[str, set[str]]


def find_dependencies(steps: Sequence[BuildStep]) -> Dependencies:
    """Return, for each step, those of the other steps whose IDs are among its inputs."""
    names = {step.id: step.name for step in steps}
    return {step.name: {names[x] for x in step.inputs.values() if x in names} for step in steps}


def estimate_remaining(needs: Dependencies, seconds: Mapping[str, float]) -> float:
    """Return the duration of the longest chain of steps. `seconds` omits the finished ones."""
    ends: dict[str, float] = {}
    for name in TopologicalSorter(needs).static_order():
        ends[name] = max((ends[x] for x in needs[name]), default=0) + seconds.get(name, 0)
    return max(ends.values(), default=0)


def run_steps(steps: Sequence[BuildStep], cache: StepCache, progress: BuildProgress) -> None:
    """Run the steps that are not cached.

    After a failure no further step starts. The running ones finish, so that their work is kept,
    and then the first error is raised.
    """
    todo = {step.name: step for step in steps if not cache.find(step)}
    for step in steps:
        if step.name not in todo:
            progress.taken(step.name)
    # A cached step stays in the graph: its successors may also read what it was built from.
    needs = find_dependencies(steps)
    expected = {
        name: cache.read_last_duration(name) or TYPICAL_SECONDS.get(name, OTHER_STEP_SECONDS)
        for name in todo
    }
    progress.estimate = lambda spent: estimate_remaining(
        needs, {name: max(x - spent.get(name, 0), 0) for name, x in expected.items()}
    )

    def make(step: BuildStep) -> None:
        with progress.stage(step.name, cache.why(step)) as hear:
            cache.make(step, hear)

    order = TopologicalSorter(needs)
    order.prepare()
    running: dict[Future[None], str] = {}
    with ThreadPoolExecutor(len(steps), initializer=hide_host_name) as threads:
        while order.is_active():
            for name in order.get_ready():
                if name in todo:
                    running[threads.submit(make, todo[name])] = name
                else:
                    order.done(name)
            for future in wait(running, REDRAW_SECONDS, FIRST_COMPLETED).done:
                name = running.pop(future)
                if future.exception() and running:
                    progress.say(f"{name} failed; waiting for {', '.join(running.values())}")
                future.result()
                order.done(name)
            progress.redraw()
