"""`slipway try --nodes N`: install emulated servers from a kit, all at once, as one cluster."""

from __future__ import annotations

import json
import shlex
import shutil
from collections.abc import Callable, Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any

from image.tryout import accelerator, iso
from image.tryout.fleet import Member, fleet_answers, fleet_specs, power_on
from image.tryout.serial import Line
from image.tryout.single_node import WORDS, measured_on
from image.tryout.spec import FirmwareName
from image.tryout.ssh import make_key

# Seconds of VM time for the first member to see all others, once each of them is ready.
SETTLED_LIMIT = 300.0


def tryout_fleet(count: int, firmware: FirmwareName, *, keep: bool, folder: Path) -> None:
    """Install `count` servers, wait for an HA cluster, and write `folder`/report.json.

    With `keep`, the nodes stay running. Raises SlipwayError if a step fails.
    """
    image = iso.newest()
    shutil.rmtree(folder, ignore_errors=True)
    key = make_key(folder / "key")
    chosen = accelerator.probe(iso.extract(image, iso.KERNEL, folder / "vmlinuz"))
    print(f"{image.name}: {firmware}, {count} servers, {chosen.name}", flush=True)
    specs = tuple(replace(spec, outlive=keep) for spec in fleet_specs(count, firmware))
    answers = fleet_answers(count, key.public)
    with power_on(specs, answers, image, key, chosen, folder, on_line=show) as members:
        state = members[0].wait_for(complete(count), SETTLED_LIMIT, "all members, and HA")
        print(members[0].ssh.output("slipway", "cluster", "status"))
        report = folder / "report.json"
        content = {
            "iso": image.name,
            "firmware": firmware,
            "machine": measured_on(chosen),
            "dilation": members[0].installed.spec.slowness,
            "memory_mib": specs[0].memory_mib,
            "seconds": {member.name: member.installed.seconds for member in members},
            "cluster": state,
        }
        report.write_text(json.dumps(content, indent=2) + "\n")
        print(f"The report is in {report}.")
        if keep:
            _leave(members)
    if not keep:
        for spec in specs:
            shutil.rmtree(folder / spec.name / "disks")


def complete(count: int) -> Callable[[dict[str, Any]], bool]:
    """Return a predicate for a cluster status with HA enabled and `count` members online."""

    def check(state: dict[str, Any]) -> bool:
        return bool(state["ha"] and state["quorum"]["online"] == count == len(state["members"]))

    return check


def show(name: str, line: Line) -> None:
    """Print a console line with the node's name, if it comes from the installer or the agent."""
    if match := WORDS.search(line.text):
        print(f"{line.seconds:7.1f} s  {name}  {match[0]}", flush=True)


def _leave(members: Sequence[Member]) -> None:
    for member in members:
        member.machine.leave()
        print(f"{member.name}:\n  {shlex.join(member.ssh.login)}\n  {member.installed.web_address}")
    print(f"The cluster's dashboard is at {members[0].installed.web_address}")
    print("To stop the cluster, run poweroff on each node.")
