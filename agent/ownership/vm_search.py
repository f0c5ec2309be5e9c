"""Finds the few VMs whose definitions matter, without asking libvirt for all or parsing them."""

from __future__ import annotations

import os
import re
import stat
from collections.abc import Callable, Iterator
from contextlib import suppress
from pathlib import Path

from agent.cluster.paths import COPIES
from agent.guest_model.images import may_have_bases
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import RECORD, without_volume_record
from agent.node import hypervisor
from agent.ownership import query
from agent.ownership.keys import make_guest_key

# Returns False if a VM with this XML certainly does not matter.
Filter = Callable[[bytes], bool]
# Neither XML nor JSON escapes such a text.
_PLAIN = re.compile(r"[\w .,:@+=/-]*", re.ASCII)
_QUOTED_PATHS = re.compile(rb"'(/[^'>][^']*)"), re.compile(rb'"(/[^">][^"]*)')
_RECORDED_POOL = re.compile(rb'"pool":\s*"[^"]')


def read_vms(mentioning: str = "") -> Iterator[tuple[str, Vm]]:
    """Yield the key and the definitions of each VM known to this node whose XML may have a text."""
    word = mentioning if _PLAIN.fullmatch(mentioning) else ""
    found = search_vms(lambda xml: word.encode() in xml)
    return ((key, Vm(xml)) for key, xml in found if word in xml)


def search_vms(may_matter: Filter) -> Iterator[tuple[str, str]]:
    """Yield the key and the XML of each definition of the VMs that the filter does not exclude.

    Raises TransientError if libvirt cannot be queried.
    """
    stored, live = map(_list_definitions, (query.LIBVIRT_DEFINITIONS_DIR, hypervisor.RUNNING_VMS))
    files = (*stored.items(), *live.items())
    skipped = {*stored, *live} - {name for name, path in files if _test_file(path, may_matter)}
    known, copies = hypervisor.list_domain_definitions(skipped=skipped), _list_definitions(COPIES)
    for one in known:
        key, xml = f"vm-{one.name}", one.xml
        # A running VM may get other disks at its next start.
        later = hypervisor.read_definition(one.name, stored=True) if one.active else None
        if one.active and (later or key in copies) and f"urn:slipway:{RECORD}" in xml:
            # Its live definition has the record from its start.
            xml = without_volume_record(Vm(xml)).xml
        yield from ((key, text) for text in (xml, later) if text)
    # Pacemaker starts VMs from copies, so libvirt knows them only while they run.
    stopped = {one.name for one in known if not one.active} | (skipped - live.keys())
    for key in sorted(copies.keys() - {make_guest_key("vm", name) for name in stopped}):
        with suppress(FileNotFoundError):
            if key.startswith("vm-") and may_matter(data := _read(copies[key])):
                yield key, data.decode()


def may_lead_to_other_files(xml: bytes, is_unreachable: Callable[[str], bool]) -> bool:
    """Return False if a VM certainly uses only those files whose names are in its XML."""
    if b" pool=" in xml or _RECORDED_POOL.search(xml):
        return True
    for path in (os.fsdecode(x) for pattern in _QUOTED_PATHS for x in pattern.findall(xml)):
        if "&" in path or "\\" in path or is_unreachable(path):
            return True
        try:
            mode = os.lstat(path).st_mode
        except FileNotFoundError:
            continue
        except OSError:
            return True
        # Otherwise, it is a file only if it is a link to one.
        if may_have_bases(path) if stat.S_ISREG(mode) else os.path.isfile(path):
            return True
    return False


def _list_definitions(folder: Path) -> dict[str, str]:
    """Return the paths by their stems. With 1,000 guests, Path objects would double the time."""
    with suppress(FileNotFoundError):
        return {x[:-4]: f"{folder}/{x}" for x in os.listdir(folder) if x.endswith(".xml")}
    return {}


def _test_file(path: str, may_matter: Filter) -> bool:
    try:
        return may_matter(_read(path))
    except FileNotFoundError:
        return True


def _read(path: str) -> bytes:
    with open(path, "rb", buffering=0) as file:
        return file.read()
