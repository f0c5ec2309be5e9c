"""The parts of `./build.sh bench guests` that have HA-managed guests.

Two cores cannot run 300 VMs, so a marker file stands in for each, below Slipway's resource agent.
Pacemaker, sbd, the definitions and the nodes' services are real.
"""

import base64
import random
import re
import statistics
import time
from contextlib import ExitStack
from itertools import cycle
from pathlib import Path
from tempfile import TemporaryDirectory
from uuid import UUID
from xml.etree.ElementTree import Element, SubElement, tostring

from agent.cluster.pacemaker.fencing import choose_timeouts
from agent.cluster.pacemaker.guard import add_property
from agent.core.cli_table import format_table
from agent.core.process import run
from agent.core.wait import poll_until
from agent.ha.placement.balance import plan_balance
from agent.ha.placement.constraints import parse_candidates, plan_constraints
from agent.ha.placement.planner import Host, Layout, Tenant
from agent.ha.placement.state import Placement
from agent.ha.plan import DEFAULT_CLUSTER_PROPERTIES
from agent.ha.resource_xml import plan_create_resource
from image.tryout.wait import wait_until
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import laboratory, leader, wait_online
from tests.cluster.members import read_json, start_hosts
from tests.cluster.watchdog import watchdog
from tests.generated_cib import build_cib, build_resource
from tests.lab.background import repeated

SIZES, SECONDS, CLAIM_SECONDS = (10, 300), 1800, 5
AGENT = "usr/lib/ocf/resource.d/heartbeat/VirtualDomain"
WARNINGS = "Latency|outdated|UNHEALTHY|Disconnected from CIB|reconnect failed|connection terminated"
STAND_IN = """#!/bin/sh
marker=/run/stand-in-$OCF_RESOURCE_INSTANCE
case $1 in
start) : >"$marker"; echo >>/root/starts ;;
stop) rm -f "$marker" ;;
monitor) [ -e "$marker" ] || exit 7 ;;
*) exec "$0.real" "$@" ;;
esac
"""


def add_history(cib, owners, chance):
    """Record a probe wherever Pacemaker makes one, and a monitor on each guest's node."""
    candidates = parse_candidates(cib.find("configuration/constraints"))
    session = UUID(int=chance.getrandbits(128))
    digests = {key: chance.randbytes(16).hex() for key in owners}
    for state in cib.find("status"):
        node = state.get("uname")
        history = SubElement(SubElement(state, "lrm", id=state.get("id")), "lrm_resources")
        for call, key in enumerate(x for x in owners if node in candidates.get(x, [node])):
            kind = {"class": "ocf", "provider": "slipway", "type": "VirtualDomain"}
            entry = SubElement(history, "lrm_resource", kind, id=key)
            started = [("last_0", "start", 0, 0), ("monitor_10000", "monitor", 10000, 0)]
            probed = [("last_0", "monitor", 0, 7)]
            for name, action, interval, code in started if owners[key] == node else probed:
                step = f"{chance.randrange(9999)}:{chance.randrange(99)}:{code}:{session}"
                words = f"""id={key}_{name} operation_key={key}_{action}_{interval}
                operation={action} crm-debug-origin=controld_update_resource_history
                crm_feature_set=3.20.1 transition-key={step} transition-magic=0:{code};{step}
                exit-reason= on_node={node} call-id={2 * call + 1 + bool(interval)} rc-code={code}
                op-status=0 interval={interval} last-rc-change={1_700_000_000 + call} queue-time=0
                exec-time={chance.randrange(999)} op-digest={digests[key]}"""
                SubElement(entry, "lrm_rsc_op", dict(x.split("=") for x in words.split()))


def build_layout(nodes, count):
    guests = (Tenant(f"vm-vm{n}", f"node{1 + n % (nodes - 1)}", 1 + n % 7) for n in range(count))
    return Layout((Host(f"node{n + 1}", 8 * count // nodes) for n in range(nodes)), guests, {})


def write_full_size(path, *, narrow):
    layout, chance = build_layout(32, 1000), random.Random(1)
    cib, owners = build_cib(32, layout.guests), layout.places
    for key in owners:
        sealed = base64.b64encode(chance.randbytes(390)).decode()
        add_property(cib.find("configuration/crm_config"), f"slipway-guest-{key}", sealed)
    section = cib.find("configuration/constraints")
    state = Placement(layout, section, tuple(layout.hosts), {x: x for x in owners}, owners)
    section.extend(plan_constraints(state, narrow=narrow, is_idle=True))
    add_history(cib, owners, chance)
    path.write_bytes(tostring(cib))


def time_median(call):
    def once():
        begin = time.monotonic()
        call()
        return time.monotonic() - begin

    return statistics.median(once() for _ in range(3))


def measure_full_size():
    with TemporaryDirectory() as folder:
        paths = [Path(folder, name) for name in ("all", "few")]
        for path in paths:
            write_full_size(path, narrow=path.name == "few")
        figures = {"CIB, MB": [path.stat().st_size / 1e6 for path in paths]}
        for line in ("cibadmin --query", "crm_mon --output-as=xml"):
            calls = (["sh", "-c", f"CIB_file={path} {line} >/dev/null"] for path in paths)
            figures[f"{line}, s"] = [time_median(lambda x=x: run(x)) for x in calls]
    rows = ((name, f"{x:.2f}", f"{y:.2f}", f"{y / x:.2f}") for name, (x, y) in figures.items())
    header = ("32 nodes, 1000 HA guests", "all nodes", "candidates", "ratio (goal 0.33)")
    print(format_table(header, rows))
    for size in ((4, 125), (8, 250), (16, 500), (32, 1000)):
        seconds = time_median(lambda size=size: plan_balance(build_layout(*size)))
        print(f"balancing {size[0]} nodes and {size[1]} guests: {seconds * 1000:.0f} ms")


def make_managed(members, numbers):
    """Do in bulk what `slipway ha add` does, and have each guest start on its own node.

    The guests are stopped, because each probe that finds a running one aborts the transition.
    """
    first, update = members[0], Element("configuration")
    resources, homes = SubElement(update, "resources"), SubElement(update, "constraints")
    for number, node in zip(numbers, cycle(members)):
        resources.append(build_resource(key := f"vm-vm{number}"))
        SubElement(homes, "rsc_location", id=f"home-{key}", rsc=key, node=node.name, score="1")
    create = plan_create_resource(resources[0], (), DEFAULT_CLUSTER_PROPERTIES)
    first.run(create.argv, input=create.input)
    first.run(["cibadmin", "-M", "-o", "configuration", "-p"], input=tostring(update).decode())
    for index, node in enumerate(members):
        node.run(["virsh", "; ".join(f"undefine vm{n}" for n in numbers[index :: len(members)])])
    print(f"starting {len(numbers)} guests", flush=True)
    # `crm_resource --wait` would run the scheduler every two seconds meanwhile.
    wait_until(
        lambda: count_running(members) == numbers.stop or None,
        SECONDS,
        "starts",
        where="cluster",
        interval=5,
    )
    first.run(["cibadmin", "--delete-all", "--force", "--xpath=//*[starts-with(@id,'home-')]"])


def count_running(members):
    return sum(node.run(["ls", "/run"]).stdout.count("stand-in-") for node in members)


def read_warnings(members):
    folders = (node.root / "var/log/journal" for node in members)
    logs = [run(["journalctl", "-q", "-D", each, "--identifier=sbd"]).stdout for each in folders]
    assert all(logs)
    return set(re.findall(f".*(?:{WARNINGS}).*", "".join(logs)))


def report_watchdogs(members, resets, gaps):
    """sbd logs nothing if it is late itself, so the watchdogs measure that."""
    warnings = sorted(read_warnings(members))
    print(*warnings, f"watchdog warnings: {len(warnings)}", sep="\n", end="; ")
    print(f"resets: {sum(map(len, resets))}; longest time without a signal: {max(gaps):.1f} s")


def fail_over(members, size):
    """Cut the controller's power, and return the seconds until the first and the last start."""

    def count_starts():
        return sum((node.root / "root/starts").stat().st_size for node in members)

    def wait_for_starts(count):
        assert poll_until(bool, lambda: count_starts() >= before + count, SECONDS, 0.1)
        times.append(time.monotonic() - begin)

    def write_claims():
        """The nodes claim real VMs that have started, and each batch aborts the transition."""
        survivor = next(node for node in members if node is not victim)
        survivor.run(["crm_attribute", "--name=claims", f"--update={count_starts()}"])

    members[0].run(["crm_resource", "--wait"], timeout=SECONDS)
    guests = read_json(members[0], "ha", "list")["guests"]
    assert [each["state"] for each in guests] == ["started"] * size
    victim = next(node for node in members if node.name == leader(members[0]))
    lost, before = sum(each["node"] == victim.name for each in guests), count_starts()
    begin, times = time.monotonic(), []
    victim.power_off()
    wait_for_starts(1)
    with repeated(write_claims, CLAIM_SECONDS):
        wait_for_starts(lost)
    print(
        f"{size} HA guests: the first of {lost} restarts after {times[0]:.1f} s, "
        f"the last after {times[1]:.1f} s",
        flush=True,
    )
    if size != SIZES[-1]:
        victim.boot()
        wait_online(victim, {node.name for node in members}, SECONDS)
    return times[0]


def measure_failover(add_guests):
    with laboratory("bench") as lab, ExitStack() as stack:
        members, times, gaps = [lab.machine(number) for number in (1, 2, 3)], [], []
        resets = [
            stack.enter_context(watchdog(node, choose_timeouts(3).watchdog, gaps))
            for node in members
        ]
        for node in members:
            script = f"cp /{AGENT} /{AGENT}.real; cat >/{AGENT}; : >/root/starts"
            node.run(["sh", "-ec", script], input=STAND_IN)
            # A real VM has this list, without which each monitor would request a synchronization.
            guest_agent = node.root / "usr/lib/slipway/guest-agent"
            text = guest_agent.read_text().replace("/run/slipway/recorded/$guest", "/dev/null")
            guest_agent.write_text(text)
        lab.form(members, kit := lab.kit(lab.nodes, ha=True))
        start_hosts(members)
        wait_until_kit_is_closed(members, kit)
        stack.callback(report_watchdogs, members, resets, gaps)
        for before, size in zip((0, *SIZES), SIZES):
            add_guests(members, range(before, size))
            make_managed(members, range(before, size))
            times.append(fail_over(members, size))
    print(f"first restart, {SIZES[1]} / {SIZES[0]} guests: {times[1] / times[0]:.2f} (goal 2)")
