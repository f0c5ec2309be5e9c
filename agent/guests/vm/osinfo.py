"""Asks libosinfo, through virt-install, for the hardware that suits an operating system."""

from __future__ import annotations

import hashlib
import re
from contextlib import suppress
from pathlib import Path
from uuid import uuid4

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.guest_model.new_vm import with_identity
from agent.guest_model.nics import generate_mac
from agent.guest_model.vm import Vm
from agent.node.hypervisor import SYSTEM_URI

# Any current Linux: it has drivers for all virtio devices.
DEFAULT_OS = "linux2022"
TIMEOUT_SECONDS = 300
# The two tools take seconds. Their answer holds until a reboot, or a change of one of these.
CACHE_DIR = Path("/run/slipway/recommended-vms")
CACHE_INPUTS = tuple(map(Path, ("/var/lib/dpkg/status", "/usr/share/osinfo", "/etc/osinfo")))
_PLACEHOLDER_NAME = "slipway-recommended-vm"
# virt-xml would create a storage pool for a path. Nothing opens this placeholder.
_PLACEHOLDER_DISK = "source.protocol=nbd,source.host.transport=unix,source.host.socket=/nonexistent"


def is_modern_windows(os: str) -> bool:
    """Return whether an ID names Windows 8, Windows Server 2012, or a later version."""
    return bool(re.match(r"win(8|1\d|2k[1-9]\d)", os))


def detect_os(iso: Path) -> str:
    """Return the ID of the operating system on an installation ISO, or "" if it is unknown."""
    import gi

    gi.require_version("Libosinfo", "1.0")
    from gi.repository import GLib, Libosinfo

    with suppress(GLib.Error):
        media = Libosinfo.Media.create_from_location_with_flags(str(iso), None, 0)
        loader = Libosinfo.Loader()
        loader.process_system_path()
        if loader.get_db().identify_media(media):
            return str(media.get_os().get_short_id())
    return ""


def generate_definition(name: str, os: str, kind: str, bridge: str) -> Vm:
    """Return a new definition with one NIC, and a placeholder disk on the recommended bus."""
    key = repr((os, kind, [x.stat().st_mtime_ns for x in CACHE_INPUTS if x.exists()]))
    path = CACHE_DIR / hashlib.sha256(key.encode()).hexdigest()
    try:
        recommended = Vm(path.read_text())
    except FileNotFoundError:
        recommended = _add_placeholder_disk(_ask_virt_install(os, kind, bridge))
        with suppress(OSError):
            write_atomically(path, recommended.xml)
    return with_identity(recommended, name, str(uuid4()), generate_mac(), bridge)


def _add_placeholder_disk(vm: Vm) -> Vm:
    """virt-install would compare a disk with every volume of every pool.

    On a share whose server is down, libvirt would then block all queries of pools.
    """
    argv = ("virt-xml", "--connect", SYSTEM_URI, "--add-device", "--disk", _PLACEHOLDER_DISK)
    return Vm(run(argv, input=vm.xml, timeout=TIMEOUT_SECONDS).stdout)


def _ask_virt_install(os: str, kind: str, bridge: str) -> Vm:
    argv = (
        *("virt-install", "--connect", SYSTEM_URI, "--print-xml", "--dry-run", "--quiet"),
        *("--import", "--name", _PLACEHOLDER_NAME, "--osinfo", f"name={os}", "--virt-type", kind),
        *("--memory", "1024", "--vcpus", "1", "--graphics", "vnc", "--disk", "none"),
        *("--network", f"bridge={bridge}"),
        *("--channel", "unix,target.type=virtio,target.name=org.qemu.guest_agent.0"),
    )
    try:
        return Vm(run(argv, timeout=TIMEOUT_SECONDS).stdout)
    except CommandFailed as error:
        if "Unknown OS name" not in error.output:
            raise
        raise SlipwayError(
            f"libosinfo knows no operating system {os}",
            hint="To list the IDs, run: virt-install --osinfo list",
            code=ErrorCode.NOT_FOUND,
        ) from None
