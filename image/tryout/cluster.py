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
from image.tryout.fleet import (
    EmulatedMember,
    install_fleet_from_iso,
    make_fleet_answers,
    make_fleet_specs,
)
from image.tryout.serial import ConsoleLine
from image.tryout.single_node import SLIPWAY_LINE, describe_host
from image.tryout.spec import FirmwareName
from image.tryout.ssh import ensure_key_pair

# Seconds of VM time for the first member to see all others, once each of them is ready.
SETTLE_TIMEOUT = 300.0


def try_cluster(
    count: int, firmware: FirmwareName, *, keep: bool, folder: Path, built: Path | None = None
) -> None:
    """Install `count` servers, wait for an HA cluster, and write `folder`/report.json.

    With `keep`, the nodes stay running. Raises SlipwayError if a step fails.
    """
    image = iso.find_newest_iso(installation_only=True, built=built)
    shutil.rmtree(folder, ignore_errors=True)
    key = ensure_key_pair(folder / "key")
    chosen = accelerator.detect_accelerator(iso.extract_file(image, iso.KERNEL, folder / "vmlinuz"))
    print(f"{image.name}: {firmware}, {count} servers, {chosen.name}", flush=True)
    specs = tuple(replace(spec, outlive=keep) for spec in make_fleet_specs(count, firmware))
    answers = make_fleet_answers(count, key.public)
    with install_fleet_from_iso(
        specs, answers, image, key, chosen, folder, on_line=print_console_line
    ) as members:
        state = members[0].wait_for(
            make_cluster_ready_predicate(count), SETTLE_TIMEOUT, "all members, and HA"
        )
        print(members[0].ssh.output("slipway", "cluster", "status"))
        report = folder / "report.json"
        content = {
            "iso": image.name,
            "firmware": firmware,
            "machine": describe_host(chosen),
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


def make_cluster_ready_predicate(count: int) -> Callable[[dict[str, Any]], bool]:
    """Return a predicate for a cluster status with HA enabled and `count` members online."""

    def check(state: dict[str, Any]) -> bool:
        return bool(state["ha"] and state["quorum"]["online"] == count == len(state["members"]))

    return check


def print_console_line(name: str, line: ConsoleLine) -> None:
    """Print a console line with the node's name, if it comes from the installer or the agent."""
    if match := SLIPWAY_LINE.search(line.text):
        print(f"{line.seconds:7.1f} s  {name}  {match[0]}", flush=True)


def _leave(members: Sequence[EmulatedMember]) -> None:
    for member in members:
        member.machine.leave()
        print(f"{member.name}:\n  {shlex.join(member.ssh.login)}\n  {member.installed.web_address}")
    print(f"The cluster's dashboard is at {members[0].installed.web_address}")
    print("To stop the cluster, run poweroff on each node.")
