"""Keeps the node from activating the volume groups and arrays inside its guests' disks.

It would hold such a disk open, so that the disk could not be deleted, and both would write to it.
"""

from __future__ import annotations

import json
import re
from collections import Counter, defaultdict
from collections.abc import Collection
from pathlib import Path

from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render

LVM_CONFIG = Path("/etc/lvm/lvm.conf")
LVM_LOCAL_CONFIG = Path("/etc/lvm/lvmlocal.conf")
RULES = Path("/etc/udev/rules.d/61-slipway-guest-devices.rules")
BEGIN, END = "# Slipway hides its guests' disks from here", "# to here."
# The kernel's names of zvols and of Ceph's images.
FAMILIES = ("zd", "rbd")
# A name that needs no quoting, and that is the same disk on every node. A VM may be another node's.
LUN = re.compile(r"/dev/disk/(by-id/(?!(dm|md)-name-)|by-path/(ip|fc)-)[A-Za-z0-9_.:+-]+")
# The devices of each volume group, by its name and UUID.
Groups = dict[tuple[str, str], list[str]]


def hide_guest_devices(
    luns: Collection[str], own_groups: Collection[str], mirrored: Collection[str] = ()
) -> None:
    """Write LVM's filter and udev's rules, and release what is active. Raises SlipwayError.

    `luns` are the paths of VMs' disks. The devices of `own_groups` are never hidden. LVM must
    not scan `mirrored`: a mirror may hold its reads, and a change of its disk would bypass it.
    """
    groups = _read_groups()
    if not {name for name, _ in groups}.issuperset(own_groups):
        # The filter may have been written while such a group was absent.
        groups = _read_groups("--config", 'devices/global_filter=["a|.*|"]')
    paths = {x: str(Path(x).resolve()) for x in sorted(luns) if LUN.fullmatch(x)}
    own = _find_own_devices(groups, own_groups, (*(f"/dev/{x}" for x in FAMILIES), *paths.values()))
    families = [x for x in FAMILIES if not any(_is_part(f"/dev/{x}", each) for each in own)]
    paths = {x: real for x, real in paths.items() if not any(_is_part(real, y) for y in own)}
    _release(groups, (*(f"/dev/{x}" for x in families), *paths.values()))
    # A multipath device's partitions have their number before the WWID.
    links = [y for x in paths for y in (x, f"{x}-part*", x.replace("-mpath-", "-part*-mpath-"))]
    values = {
        "families": families,
        "links": list(dict.fromkeys(links)),
        "groups": sorted(own_groups),
    }
    if write_if_changed(RULES, render("agent/storages/guest-devices.rules", **values), mode=0o644):
        run(["udevadm", "control", "--reload"], check=False)
    patterns = (
        re.sub("([.+])", r"[\1]", x).replace("*", "[0-9]+") for x in (*values["links"], *mirrored)
    )
    _write_filter([*(f"^/dev/{x}[0-9]" for x in families), *(f"^{x}$" for x in patterns)])


def _find_own_devices(
    groups: Groups, names: Collection[str], suspects: Collection[str]
) -> set[str]:
    """A guest's group may have the name of one of the node's, as a nested node's has."""
    counts = Counter(name for name, _ in groups)
    return {
        device
        for (name, _), devices in groups.items()
        if name in names and not (counts[name] > 1 and _are_among(devices, suspects))
        for device in devices
    }


def _release(groups: Groups, hidden: Collection[str]) -> None:
    """Both commands fail for a device that the administrator has mounted."""
    arrays = {
        f"/dev/{each.parent.name}": [f"/dev/{x.name}" for x in each.iterdir()]
        for each in Path("/sys/block").glob("md*/slaves")
    }
    inner = [array for array, devices in arrays.items() if _are_among(devices, hidden)]
    for (name, uuid), devices in groups.items():
        if name and _are_among(devices, (*hidden, *inner)):
            run(["vgchange", "--activate", "n", "--select", f"vg_uuid={uuid}"], check=False)
    for array in inner:
        run(["mdadm", "--stop", array], check=False)


def _are_among(devices: Collection[str], wholes: Collection[str]) -> bool:
    return bool(devices) and all(any(_is_part(x, each) for x in wholes) for each in devices)


def _is_part(whole: str, device: str) -> bool:
    """Return whether a device is a disk, a partition of it, or a member of a family."""
    numbers = "(p[0-9]+)?" if whole[-1].isdigit() else "[0-9]*(p[0-9]+)?"
    return re.fullmatch(re.escape(whole) + numbers, device) is not None


def _read_groups(*options: str) -> Groups:
    fields = ("--reportformat", "json", "--options", "pv_name,vg_name,vg_uuid")
    report = run(["pvs", *options, *fields]).stdout
    groups = defaultdict(list)
    for row in json.loads(report)["report"][0]["pv"]:
        groups[row["vg_name"], row["vg_uuid"]].append(str(Path(row["pv_name"]).resolve()))
    return groups


def _write_filter(patterns: Collection[str]) -> None:
    """LVM has no directory for additions. A filter of the administrator's is left in force."""
    main, local = (
        x.read_text(errors="replace") if x.exists() else "" for x in (LVM_CONFIG, LVM_LOCAL_CONFIG)
    )
    text = re.sub(rf"(?ms)^{re.escape(BEGIN)}$.*?^{re.escape(END)}$\n?", "", local)
    if patterns and not re.search(r"(?m)^[^#\n]*\bglobal_filter\s*=", f"{main}\n{text}"):
        rejected = ", ".join(f'"r|{each}|"' for each in patterns)
        text += "\n" if text and not text.endswith("\n") else ""
        text += f"{BEGIN}\ndevices {{\n\tglobal_filter = [ {rejected} ]\n}}\n{END}\n"
    if text != local:
        write_if_changed(LVM_LOCAL_CONFIG, text, mode=0o644)
