"""Measures everyday commands beside the bare tools: ./build.sh bench commands [GUESTS ...]

Three idle members with HA run in namespaces, with 10 and with 1,000 defined VMs. Each command is
timed inside a node, in a scope of its own as in a login session, and each figure is a median. The
CPU time of `vm create` is compared with that on a cluster of the previous release.
"""

from __future__ import annotations

import json
import shutil
import statistics
import sys
import time
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path
from xml.etree.ElementTree import Element

from agent.ha.memory import AUTOSET_OPTIONS
from agent.ha.plan import VM_OPERATIONS
from agent.ha.resource_xml import build_primitive, plan_create_resource, plan_delete_resource
from tests.bench import guests
from tests.cluster.guests import IMAGES
from tests.cluster.laboratory import Laboratory, laboratory
from tests.cluster.members import Members, three_hosts_with_ha, wait_until_idle
from tests.cluster.node import Node
from tests.cluster.released import PREVIOUS, released_layer

SIZES = (10, 1000)
# Each size includes the guests that the measurements create.
OWN_GUESTS = 7
QUERY_REPEATS, CHANGE_REPEATS = 7, 3
# What a command causes on the members has ended after this long.
AFTERMATH_SECONDS = 12
MEMORY_GOAL_MIB, CPU_GOAL = 160, 0.2
COMPLETE = "_ARGCOMPLETE=1 COMP_LINE='slipway vm s' COMP_POINT=12 slipway 8>&1"
HOOKS = "/etc/libvirt/hooks/qemu.d/slipway /usr/share/lxc/config/common.conf.d/50-slipway.conf"
# Slipway also gives each change of a definition to the other members.
RECORD = "crm_attribute --name bare --update $(date +%N)"
RESOURCE = "crm_resource --resource bare"
ROLE = f"{RESOURCE} --meta --set-parameter target-role --parameter-value"
RUNS = f"{RESOURCE} --locate 2>&1 | grep -q 'is running'"
# crm_resource also locates a resource whose start is pending.
STARTED = "crm_mon -1 --output-as=xml | grep 'id=.bare.*role=.Started' | grep -qv pending="
UNTIL_IT_RUNS = f"until {STARTED}; do sleep 0.1; done"
# Pacemaker may stop the VM first.
BARE_STOP = f"{ROLE} Stopped; virsh destroy bare || true; while {RUNS}; do sleep 0.1; done"
# No member offers the capacities that the agent would declare.
BARE_OPTIONS = ["config=/root/diskless.xml", *(f"{each}=0" for each in AUTOSET_OPTIONS)]
BARE_RESOURCE = plan_create_resource(
    build_primitive("bare", "VirtualDomain", BARE_OPTIONS, [], VM_OPERATIONS),
    [Element("rsc_location", id="bare-here", rsc="bare", node="node1", score="INFINITY")],
    {},
)


@dataclass(frozen=True)
class Step:
    """A command, and the bare tools' calls for the same work. Without a goal, it only prepares."""

    name: str
    command: str
    bare: str
    goal: float = 0


def without_hooks(line: str) -> str:
    """An empty file covers each hook, so libvirt and LXC need no restart."""
    return f"for x in {HOOKS}; do {line}; done"


COVER = without_hooks("mount --bind /root/empty $x")
UNCOVER = without_hooks("umount $x")
QUERIES = (
    Step("guest list", "slipway guest list", "virsh list --all", 3),
    Step("vm show", "slipway vm show vm0", "virsh dumpxml vm0", 3),
    Step("cluster status", "slipway cluster status", "crm_mon -1", 3),
    Step("--help", "slipway --help", "virsh list --all", 3),
    Step("completion", COMPLETE, "virsh list --all", 3),
)
CREATE = "slipway vm create {} --disk 1G --memory 128M --no-kvm --node node1"
CHANGES = (
    Step(
        "vm create",
        CREATE.format("own"),
        f"qemu-img create -f qcow2 {IMAGES}/bare-vda.qcow2 1G; "
        f"virsh define /root/bare.xml; {RECORD}",
        3,
    ),
    Step(
        "vm set",
        "slipway vm set own --memory 192M",
        f"virsh dumpxml bare | sed s/131072/196608/ | virsh define /dev/stdin; {RECORD}",
        3,
    ),
    Step("", "true", COVER),
    Step("vm start", "slipway vm start own", "virsh start bare", 1.5),
    Step("container start", "slipway container start box", "lxc-start barebox", 1.5),
    Step("", "slipway container stop box --force", "lxc-stop --kill barebox"),
    Step("", "slipway vm stop own --force", "virsh destroy bare"),
    Step(
        "vm snapshot",
        "slipway vm snapshot own first",
        f"virsh snapshot-create-as bare first; {RECORD}",
        3,
    ),
    Step(
        "vm delete",
        "slipway vm delete own",
        f"virsh undefine bare --snapshots-metadata; rm {IMAGES}/bare*.qcow2; {RECORD}",
        3,
    ),
    Step("", CREATE.format("own").replace("1G", "none"), "true"),
    Step(
        "ha add",
        "slipway ha add own",
        str(BARE_RESOURCE).replace('provider="slipway"', 'provider="heartbeat"'),
        3,
    ),
    Step("", "slipway vm start own", UNTIL_IT_RUNS),
    Step("stop under HA", "slipway vm stop own --force", BARE_STOP, 3),
    Step("start under HA", "slipway vm start own", f"{ROLE} Started; {UNTIL_IT_RUNS}", 3),
    Step("", "slipway vm stop own --force", BARE_STOP),
    Step("", "slipway vm delete own", f"{plan_delete_resource('bare')}; {UNCOVER}"),
)


def time_lines(node: Node, lines: Sequence[str]) -> list[float]:
    """Run shell lines one after another, and return their seconds."""
    argv = ["systemd-run", "--scope", "--quiet", "python3", "-I", "/root/timer.py"]
    return json.loads(node.run(argv, input=json.dumps(lines), timeout=900).stdout)


def prepare(members: Members) -> None:
    """Give the bare tools the definition that Slipway makes, and both sides a container."""
    first = members[0]
    shutil.copy(Path(__file__).with_name("timer.py"), first.root / "root")
    (first.root / "root/empty").write_text("#!/bin/sh\n")
    (first.root / "root/empty").chmod(0o755)
    container = "slipway container create {} --template debian/13 --node node1"
    time_lines(first, [CREATE.format("bare"), *map(container.format, ("box", "barebox"))])
    xml = first.run(["virsh", "dumpxml", "bare"]).stdout
    time_lines(first, ["slipway vm delete bare"])
    (first.root / "root/bare.xml").write_text(xml)
    for node in members:
        (node.root / "root/diskless.xml").write_text(guests.domain("bare", mebibytes=128))


def measure_steps(members: Members, steps: Sequence[Step], repeats: int) -> Iterator[str]:
    """Yield a row for each step. The members are idle before each change."""
    runs = []
    for _ in range(repeats):
        for lines in ([x.command for x in steps], [x.bare for x in steps]):
            runs.append([])
            for batch in [lines] if steps is QUERIES else [[line] for line in lines]:
                wait_until_idle(members, 0.2)
                runs[-1] += time_lines(members[0], batch)
    for index, step in enumerate(steps):
        own, bare = (statistics.median(run[index] for run in runs[side::2]) for side in (0, 1))
        yield from [format_row(step.name, own, bare, step.goal)] if step.goal else []


def format_row(name: str, own: float, bare: float, goal: float) -> str:
    verdict = "met" if own <= goal * bare else "missed"
    return f"{name:34}{own:8.2f}{bare:8.2f}{own / bare:8.1f}{goal:6g}  {verdict}"


def measure_cpu(lab: Laboratory, members: Members) -> float:
    """Return the CPU seconds of one `vm create` on all members, beyond those of idle ones."""

    def spend(line: str) -> float:
        def read() -> float:
            return int((lab.cgroups / "cpu.stat").read_text().split()[1]) / 1e6

        before, begin = read(), time.monotonic()
        time_lines(members[0], [line])
        time.sleep(AFTERMATH_SECONDS - (time.monotonic() - begin) % AFTERMATH_SECONDS)
        return read() - before

    spent = [spend(CREATE.format(f"cpu{number}")) for number in range(CHANGE_REPEATS)]
    return statistics.median(spent) - spend("true")


def measure_memory(node: Node) -> float:
    """Return the PSS of Slipway's resident processes in MiB, with the API."""
    script = """systemctl start slipway-watch slipway-usage; slipway api enable >&2
curl --silent --insecure https://localhost:8006/api2/json/version >&2; slipway overview >&2; sleep 5
for pid in $(pgrep --full '^/usr/bin/python3 -I.* /usr/bin/slipway'); do
    grep -h ^Pss: /proc/$pid/smaps_rollup || true
done"""
    lines = node.run(["sh", "-c", script]).stdout.splitlines()
    return sum(int(line.split()[1]) for line in lines) / 1024


def measure_visibility(members: Members, size: int) -> str:
    runs = [guests.measure(members, size + repeat) for repeat in range(CHANGE_REPEATS)]
    names = (guests.VISIBLE, guests.BARE_VISIBLE)
    own, bare = (statistics.median(run[name] for run in runs) for name in names)
    return format_row("virsh define, visible everywhere", own, bare, 3)


def measure_old_cpu() -> float:
    with laboratory("bench", released=released_layer()) as lab:
        members = three_hosts_with_ha(lab)
        shutil.copy(Path(__file__).with_name("timer.py"), members[0].root / "root")
        time_lines(members[0], [CREATE.format("first")])
        return measure_cpu(lab, members)


def main() -> None:
    sizes, old_cpu = tuple(map(int, sys.argv[1:])) or SIZES, measure_old_cpu()
    with laboratory("bench") as lab:
        members = three_hosts_with_ha(lab)
        prepare(members)
        print(f"{'':34}{'Slipway':>8}{'beside':>8}{'ratio':>8}{'goal':>6}")
        print(
            format_row(
                f"CPU s of vm create, beside {PREVIOUS}",
                measure_cpu(lab, members),
                old_cpu,
                CPU_GOAL,
            )
        )
        for before, size in zip((0, *sizes), sizes):
            guests.add_guests(members, range(max(before - OWN_GUESTS, 0), size - OWN_GUESTS))
            print(f"{size} guests, seconds", flush=True)
            for steps, repeats in ((QUERIES, QUERY_REPEATS), (CHANGES, CHANGE_REPEATS)):
                print(*measure_steps(members, steps, repeats), sep="\n", flush=True)
            print(measure_visibility(members, size), flush=True)
        print(format_row("resident MiB (PSS)", measure_memory(members[0]), MEMORY_GOAL_MIB, 1))


if __name__ == "__main__":
    main()
