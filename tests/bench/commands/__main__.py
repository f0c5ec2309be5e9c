"""Measures everyday work beside the bare tools: ./build.sh bench commands [PART ...] [GUESTS ...]

Three idle members with HA run in namespaces, with 10 and with 1,000 defined VMs. Each call is timed
inside a node, in a scope of its own as in a login session, and each time is a median.
"""

from __future__ import annotations

import argparse
import json
import sys
from collections.abc import Iterator, Sequence

from image.tryout.wait import wait_until
from tests.bench.cluster import measure_forming
from tests.bench.commands import cpu, incus
from tests.bench.commands.model import Way
from tests.bench.commands.scenarios import CONTAINER, SCENARIOS, save_definitions
from tests.bench.commands.table import Table
from tests.bench.commands.timing import Bench
from tests.bench.guests import add_guests
from tests.cluster.laboratory import laboratory
from tests.cluster.members import Members, three_hosts_with_ha
from tests.cluster.released import PREVIOUS, released_layer

SIZES = (10, 1000)
WAYS: tuple[Way, ...] = ("cli", "api", "ui")
PARTS = (*WAYS, "incus", "cpu", "memory")
# Each size includes two containers, and the VMs of a scenario.
OWN_GUESTS = 4
FORMING_SECONDS, API_SECONDS = 600, 120


def grow(members: Members, sizes: Sequence[int]) -> Iterator[int]:
    """Yield each size once the cluster has that many guests."""
    for before, size in zip((OWN_GUESTS, *sizes), sizes):
        add_guests(members, range(before - OWN_GUESTS, size - OWN_GUESTS))
        yield size


def prepare(bench: Bench) -> None:
    save_definitions(bench.members)
    for name in ("box", "barebox"):
        bench.time_call(CONTAINER.format(name))


def enable_api(bench: Bench) -> None:
    first = bench.members[0]
    bench.time_call(
        "slipway api enable; slipway api token create bench --user root --role administrator >token"
    )
    header = f"Authorization: PVEAPIToken={(first.root / 'root/token').read_text().strip()}"
    argv = ["curl", "--silent", "--fail", "--insecure", "--header", "@-"]
    argv += ["https://localhost:8006/api2/json/cluster/resources?type=vm"]

    def list_guests() -> str | None:
        return first.run(argv, input=header, check=False).stdout or None

    rows = json.loads(wait_until(list_guests, API_SECONDS, "the API", where=first.name))["data"]
    bench.box = next(row["vmid"] for row in rows if row["name"] == "box")


def measure_previous_release(table: Table, sizes: Sequence[int]) -> dict[int, float]:
    """Return the other members' CPU seconds for one change, by number of guests."""
    spent = {}
    with table.surviving(PREVIOUS), laboratory("bench", released=released_layer()) as lab:
        bench = Bench(three_hosts_with_ha(lab, hurry=True), table)
        for size in grow(bench.members, sizes):
            spent[size] = cpu.measure_others(bench)[cpu.ALL]
            print(f"{PREVIOUS}, {size} guests: {spent[size]:.3f} s of CPU time", flush=True)
    return spent


def compare_cpu(bench: Bench, size: int, previous: float) -> None:
    bench.table.print_heading(f"{size} guests, CPU seconds", PREVIOUS)
    spent = cpu.measure_others(bench)
    bench.table.print_row("other members, for one change", spent[cpu.ALL], previous, cpu.GOAL)
    print(f"{'  of which Pacemaker':36}{spent[cpu.PACEMAKER]:8.3f}", flush=True)


def compare_with_incus(bench: Bench) -> None:
    bench.table.print_heading("containers, seconds", "Incus")
    with incus.running_incus(bench.members):
        bench.compare("Incus", incus.SCENARIO, ["cli"])


def measure(table: Table, parts: set[str], sizes: Sequence[int], scenarios: Sequence[str]) -> None:
    ways = [way for way in WAYS if way in parts]
    previous = measure_previous_release(table, sizes) if "cpu" in parts else {}
    with laboratory("bench") as lab:
        bench = Bench(three_hosts_with_ha(lab, hurry=True), table)
        prepare(bench)
        for size in grow(bench.members, sizes if ways or "cpu" in parts else sizes[:1]):
            if "cpu" in parts:
                with table.surviving("CPU time"):
                    compare_cpu(bench, size, previous.get(size, float("nan")))
            if "api" in ways:
                with table.surviving("the API's start"):
                    enable_api(bench)
            if ways:
                table.print_heading(f"{size} guests, seconds", "bare")
            for name in scenarios:
                bench.compare(name, SCENARIOS[name], ways)
            if "api" in ways:
                with table.surviving("the API's end"):
                    bench.time_call(
                        "slipway api token delete bench --user root; slipway api disable"
                    )
            if "incus" in parts and size == sizes[0]:
                with table.surviving("Incus"):
                    compare_with_incus(bench)


def main() -> int:
    parser = argparse.ArgumentParser(prog="./build.sh bench commands")
    choices = f"a number of guests, a part ({', '.join(PARTS)}) or a scenario"
    choices += f" ({', '.join(SCENARIOS)})"
    parser.add_argument("words", nargs="*", metavar="WORD", help=f"{choices}; default: all")
    words = set(parser.parse_args().words)
    sizes = sorted({int(word) for word in words if word.isdecimal()}) or SIZES
    if unknown := {word for word in words if not word.isdecimal()} - {*PARTS, *SCENARIOS}:
        parser.error(f"{min(unknown)} is not {choices}")
    if sizes[0] <= OWN_GUESTS + 2:
        parser.error(f"the smallest number of guests is {OWN_GUESTS + 3}")
    scenarios = [name for name in SCENARIOS if name in words]
    parts, table = words & set(PARTS) or set(WAYS if scenarios else PARTS), Table()
    if parts - {"memory"}:
        with table.surviving("the cluster"):
            measure(table, parts, sizes, scenarios or list(SCENARIOS))
    if "memory" in parts:
        with table.surviving("memory"), measure_forming(3, FORMING_SECONDS, idle=True):
            print("\nMemory, when pcsd has stopped:", flush=True)
    return int(table.has_failures)


if __name__ == "__main__":
    sys.exit(main())
