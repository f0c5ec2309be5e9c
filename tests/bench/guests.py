"""Measures three nodes in namespaces with 100 and 1,000 defined VMs: ./build.sh bench guests

A change is visible on a member once that member's CIB has it: from then on, the member lists the
guest, and starts it only from the new definition. The benchmark watches each member's cib.xml,
which Pacemaker writes after it has applied a change. Each figure is a median.

A store write is timed from the moment at which Slipway begins to write a definition. The figures
for `virsh define` also include the start of the reconciler, and all that it reads.

That is the part `store`. tests.bench.ha has the parts `failover` and `full-size`.
"""

from __future__ import annotations

import statistics
import sys
import time
from collections.abc import Callable, Iterable
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from uuid import NAMESPACE_DNS, uuid5

from agent.cluster.pacemaker.cib import SAVED
from agent.cluster.paths import COPIES
from agent.ownership.keys import hash_definition
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from tests.bench import ha
from tests.cluster.laboratory import laboratory
from tests.cluster.members import (
    Members,
    define,
    domain,
    paused,
    read_json,
    three_hosts,
    wait_until_idle,
)
from tests.cluster.node import Node

SIZES = (100, 1000)
REPEATS = 5
GOAL = 3
TIMEOUT_SECONDS = 300
POLL_SECONDS = 0.01
DEVICES = """<disk type='file' device='disk'><driver name='qemu' type='qcow2'/>
<source file='/var/lib/libvirt/images/{name}.qcow2'/><target dev='vda' bus='virtio'/></disk>
<interface type='bridge'><source bridge='vmbr0'/><model type='virtio'/></interface>
<serial type='pty'/><graphics type='vnc'/><video><model type='vga'/></video>
<rng model='virtio'><backend model='random'>/dev/urandom</backend></rng>"""
BARE, BARE_VISIBLE = "bare cibadmin write: returns", "bare cibadmin write: visible everywhere"
WRITTEN = "store write: visible everywhere"
VISIBLE = "virsh define has returned: visible everywhere"
# Writes a claim as the service does. Prints when the write began, and the start of the record.
WRITE = """
import os, sys, time
from dataclasses import replace
sys.path.insert(0, "/usr/lib/slipway")
from agent.cluster.pacemaker.cib import Cib
from agent.ownership.keys import parse_claims
from agent.ownership.sync import SyncExecutor, WriteClaim
seen = Cib().texts()
claim = parse_claims(seen)["vm-vm0"]
claim = replace(claim, generation=claim.generation + 1)
begin = time.monotonic()
SyncExecutor(claim.node, Cib()).run([WriteClaim("vm-vm0", claim)], seen)
print(begin, f"{claim.node}:{claim.generation}:{claim.digests[0]}", flush=True)
os._exit(0)
"""


def build_vm(number: int, mebibytes: int = 64) -> str:
    name = f"vm{number}"
    uuid = str(uuid5(NAMESPACE_DNS, f"{name}.example.org"))
    return domain(name, DEVICES.format(name=name), mebibytes=mebibytes, uuid=uuid)


def locate(node: Node, path: Path) -> Path:
    return node.root / path.relative_to("/")


def wait_for_text(paths: Iterable[Path], text: str) -> None:
    """Wait until each file contains the text. A file is read only when it has changed."""
    deadline = time.monotonic() + TIMEOUT_SECONDS
    for path in paths:
        seen = None
        while True:
            try:
                if (stamp := path.stat().st_mtime_ns) != seen and text in path.read_text():
                    break
                seen = stamp
            except FileNotFoundError:
                seen = None
            assert time.monotonic() < deadline, f"{path} does not get {text}"
            time.sleep(POLL_SECONDS)


def time_call(call: Callable[[], object]) -> float:
    begin = time.monotonic()
    call()
    return time.monotonic() - begin


def add_guests(members: Members, numbers: range) -> float:
    """Define VMs on all members in turn. Return the seconds that sharing all of them takes."""
    with ExitStack() as stack:
        for index, node in enumerate(members):
            stack.enter_context(paused(node, "guests"))
            own = numbers[index :: len(members)]
            for number in own:
                (node.root / f"root/{number}.xml").write_text(build_vm(number))
            node.run(["virsh", "; ".join(f"define /root/{number}.xml" for number in own)])
        begin = time.monotonic()
    for node in members:
        wait_for_text([locate(node, COPIES / f"vm-vm{n}.xml") for n in numbers], "</domain>")
    return time.monotonic() - begin


def measure(members: Members, repeat: int) -> dict[str, float]:
    """Take each measurement once, with values that no earlier repeat has used."""
    first, cibs = members[0], [locate(node, SAVED) for node in members]
    wait_until_idle(members)
    figures = {"list all guests": time_call(lambda: read_json(first, "guest", "list", "--cluster"))}

    value = f"repeat-{repeat}-done"
    pair = f'<nvpair id="bench-value" name="bench" value="{value}"/>'
    argv = ["cibadmin", "--modify", "--allow-create", "--scope", "crm_config", "--xml-pipe"]
    xml = f'<cluster_property_set id="bench">{pair}</cluster_property_set>'
    figures[BARE] = time_call(lambda: first.run(argv, input=xml))
    figures[BARE_VISIBLE] = figures[BARE] + time_call(lambda: wait_for_text(cibs, value))

    wait_until_idle(members)
    begin, record = first.run(["python3", "-I", "-c", WRITE]).stdout.split()
    wait_for_text(cibs, record)
    figures[WRITTEN] = time.monotonic() - float(begin)

    wait_until_idle(members)
    define(first, build_vm(0, mebibytes=100 + repeat))
    text = locate(first, LIBVIRT_DEFINITIONS_DIR / "vm0.xml").read_text()
    figures[VISIBLE] = time_call(lambda: wait_for_text(cibs, hash_definition(text)))
    copies = [locate(node, COPIES / "vm-vm0.xml") for node in members]
    copied = figures[VISIBLE] + time_call(lambda: wait_for_text(copies, text))
    return figures | {"virsh define has returned: copied everywhere": copied}


def measure_store() -> None:
    columns = []
    with laboratory("bench") as lab:
        members = three_hosts(lab)
        for before, size in zip((0, *SIZES), SIZES):
            shared = add_guests(members, range(before, size))
            runs = [measure(members, size + repeat) for repeat in range(REPEATS)]
            assert len(read_json(members[1], "guest", "list", "--cluster")["guests"]) == size
            column = {
                f"{name}, s": statistics.median(run[name] for run in runs) for name in runs[0]
            }
            for label, name in (("store write", WRITTEN), ("virsh define", VISIBLE)):
                ratio = column[f"{name}, s"] / column[f"{BARE_VISIBLE}, s"]
                column[f"{label} / bare write, both visible (goal {GOAL})"] = ratio
            column["share new guests, s per 100"] = shared * 100 / (size - before)
            column["CIB, MB"] = locate(members[0], SAVED).stat().st_size / 1e6
            columns.append(column)
    print(f"{'guests':56}{SIZES[0]:8}{SIZES[1]:8}  growth (goal {SIZES[1] // SIZES[0]})")
    for name, small in columns[0].items():
        large = columns[1][name]
        print(f"{name:56}{small:8.2f}{large:8.2f}{large / small:8.1f}")


if __name__ == "__main__":
    failover = partial(ha.measure_failover, add_guests)
    parts = {"store": measure_store, "failover": failover, "full-size": ha.measure_full_size}
    for part in sys.argv[1:] or parts:
        parts[part]()
