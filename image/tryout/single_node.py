"""`slipway try`: install the built ISO image on one emulated server, and report the result."""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
from dataclasses import replace
from pathlib import Path

from image.tryout import accelerator, iso
from image.tryout.answers import make_answer
from image.tryout.awkward import make_quirky_hardware_spec, poll_until_ready
from image.tryout.install import (
    LOGIN_TIMEOUT,
    InstalledNode,
    install_node,
    make_node_spec,
    wait_until_ready,
)
from image.tryout.layouts import LAYOUTS
from image.tryout.qemu_command import Accelerator
from image.tryout.serial import ConsoleLine
from image.tryout.spec import FirmwareName
from image.tryout.ssh import ensure_key_pair

SLIPWAY_LINE = re.compile("slipway-(installer|agent): .*")
SLOW_MEDIUM_KEY = "m"
# The commands whose output describes the node at the end.
SUMMARY_COMMANDS = (
    ("name", ("hostname", "-f")),
    ("address", ("ip", "-brief", "address", "show", "vmbr0")),
    ("volumes", ("lvs", "--noheadings", "-o", "vg_name,lv_name,lv_size")),
    ("status", ("slipway", "status")),
)


def try_single_node(
    layout: str,
    firmware: FirmwareName,
    *,
    keep: bool,
    folder: Path,
    awkward: bool = False,
    slow_medium: bool = False,
    built: Path | None = None,
) -> None:
    """Install a node, boot it, wait until it is ready, and write `folder`/report.json.

    Args:
        keep: Leave the node running.
        awkward: Use the server of image.tryout.awkward.
        slow_medium: Boot the menu entry that copies the image to RAM.
        built: The output directory of another stack than the default one.
    """
    image = iso.find_newest_iso(installation_only=True, built=built)
    shutil.rmtree(folder, ignore_errors=True)
    key = ensure_key_pair(folder / "key")
    chosen = accelerator.detect_accelerator(iso.extract_file(image, iso.KERNEL, folder / "vmlinuz"))
    print(f"{image.name}: {firmware}, {layout}, {chosen.name}", flush=True)
    spec = replace(make_node_spec("try", firmware, LAYOUTS[layout]), outlive=keep)
    if awkward:
        spec = make_quirky_hardware_spec(spec)
        print(f"The server has no serial port. See {folder}/install/screen.png", flush=True)
    wanted = make_answer(LAYOUTS[layout], key.public, dhcp=awkward)
    node, power_on = install_node(
        spec,
        wanted,
        image,
        key,
        chosen,
        folder,
        on_line=_show,
        menu_key=SLOW_MEDIUM_KEY if slow_medium else "",
    )
    machine = node.boot(folder / "boot", power_on=power_on, on_line=_show)
    try:
        ready = poll_until_ready(node, machine) if awkward else wait_until_ready(machine)
        node = replace(node, seconds=node.seconds | ready)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        _describe(node)
    except BaseException:
        machine.stop()
        raise
    report = folder / "report.json"
    report.write_text(json.dumps(_report(node, layout, image), indent=2) + "\n")
    print(f"The report is in {report}.")
    if keep:
        machine.screenshot()
        machine.leave()
        print(f"The node is still running:\n  {shlex.join(node.ssh.login)}\n  {node.web_address}")
        print(f"Power it off with: {shlex.join([*node.ssh.login, 'poweroff'])}")
    else:
        machine.stop()
        shutil.rmtree(node.home)


def describe_host(chosen: Accelerator) -> dict[str, object]:
    """Describe the host on which the timings were measured."""
    lines = Path("/proc/cpuinfo").read_text().splitlines()
    models = [line.partition(":")[2].strip() for line in lines if line.startswith("model name")]
    return {
        "cpu_model": models[0] if models else "unknown",
        "cores": len(os.sched_getaffinity(0)),
        "accelerator": chosen.name,
    }


def _show(line: ConsoleLine) -> None:
    """Print a console line if it comes from the installer or the agent."""
    if match := SLIPWAY_LINE.search(line.text):
        print(f"{line.seconds:7.1f} s  {match[0]}", flush=True)


def _describe(node: InstalledNode) -> None:
    for name, argv in SUMMARY_COMMANDS:
        lines = node.ssh.output(*argv).splitlines()
        print(f"{name + ':':10}" + f"\n{'':10}".join(line.strip() for line in lines))


def _report(node: InstalledNode, layout: str, image: Path) -> dict[str, object]:
    return {
        "iso": image.name,
        "layout": layout,
        "firmware": node.spec.firmware,
        "memory_mib": node.spec.memory_mib,
        "machine": describe_host(node.accelerator),
        "seconds": node.seconds,
    }
