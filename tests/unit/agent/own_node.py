"""A node for some tests: folders where the agent writes, a network, and what runs on a node."""

from __future__ import annotations

import ctypes
import os
import shutil
import socket
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import pytest

from agent.cluster.pacemaker import corosync_conf
from agent.core.files import write_atomically
from agent.core.process import run
from image.tryout.wait import wait_until
from tests.places import DATA, TOP

LIBC = ctypes.CDLL(None, use_errno=True)
# Flags of mount(2).
MS_BIND, MS_REC, MS_PRIVATE = 1 << 12, 1 << 14, 1 << 18
FOLDERS = (
    "/etc",
    "/usr/local/sbin",
    "/var/cache/libvirt",
    "/var/lib",
    "/var/log/libvirt",
    "/var/tmp",
)
RUN = Path("/run/libvirt")
# What libvirt has learnt of QEMU, in some seconds, and where tests keep it. libvirt knows when it
# is out of date.
LEARNT = Path("/var/cache/libvirt/qemu/capabilities")
KEPT = Path(os.environ["SLIPWAY_CACHE"], "libvirt")
# What is true until the next start, of libvirt and of Slipway.
STATES = (RUN, Path("/run/slipway"))
# Where programs are looked for first.
PROGRAMS = Path("/usr/local/sbin")
# Where the systemctl of tests/data/programs keeps the units that run.
ACTIVE = Path("/etc/systemd/active")
MACHINE = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>64</memory>
<os><type arch='x86_64' machine='q35'>hvm</type>{firmware}</os>
<features><acpi/></features><devices>{devices}</devices></domain>"""
# Without virtlogd, and without namespaces and control groups of machines' own.
QEMU = """security_driver = "none"
user = "root"
group = "root"
stdio_handler = "file"
namespaces = []
cgroup_controllers = []
"""
LIBVIRT = {"qemu.conf": QEMU}


def mount(
    source: str, place: Path | str, kind: str = "", *, flags: int = 0, options: str = ""
) -> None:
    """mount(2), which hundreds of tests begin with: a program takes a hundred times longer."""
    words = (os.fsencode(each) for each in (source, place, kind))
    if LIBC.mount(*words, ctypes.c_ulong(flags), options.encode()) != 0:
        raise OSError(ctypes.get_errno(), "mount", str(place))


def make_mappable_folder(folder: Path) -> None:
    """Make a directory that allows ID-mapped mounts, which an overlay does not."""
    folder.mkdir(exist_ok=True)
    mount("tmpfs", folder, "tmpfs", options="mode=0755")


@contextmanager
def own_folders(memory: Path, name: str = "node1") -> Iterator[None]:
    """What this thread and its programs write to the node's folders is gone afterwards.

    memory: an empty folder; name: of the node.
    """
    place = Path.cwd()
    before = [os.open(f"/proc/thread-self/ns/{each}", os.O_RDONLY) for each in ("mnt", "uts")]
    os.unshare(os.CLONE_NEWNS | os.CLONE_NEWUTS)
    try:
        socket.sethostname(name)
        mount("none", "/", flags=MS_REC | MS_PRIVATE)
        mount("tmpfs", memory, "tmpfs")
        checkout = os.open(TOP, os.O_PATH)
        for number, folder in enumerate(FOLDERS):
            upper, work = memory / f"{number}", memory / f"{number}.work"
            upper.mkdir()
            work.mkdir()
            layers = f"lowerdir={folder},upperdir={upper},workdir={work}"
            mount("overlay", folder, "overlay", options=layers)
        # It may lie below one of them, and an overlay hides what is mounted there.
        mount(f"/proc/self/fd/{checkout}", TOP, flags=MS_BIND | MS_REC)
        os.close(checkout)
        for folder in STATES:
            folder.mkdir(exist_ok=True)
            mount("tmpfs", folder, "tmpfs")
        # Debian's example; a node has none before it is in a cluster.
        corosync_conf.PATH.unlink()
        yield
    finally:
        # The threads that read what programs say share this one's view until now.
        os.unshare(os.CLONE_FS)
        for each in before:
            os.setns(each)
            os.close(each)
        os.chdir(place)


def fill(folder):
    run(["sh", "-c", "cat /dev/zero >filler"], cwd=folder, check=False)


def install(*names: str) -> None:
    """Put programs of tests/data/programs in the place of the node's own, in such folders."""
    for name in names:
        shutil.copy(DATA / "programs" / name, PROGRAMS)
        (PROGRAMS / name).chmod(0o755)


def stand_in(name: str, script: str) -> None:
    """The same with a few lines of shell."""
    (PROGRAMS / name).write_text(f"#!/bin/sh\n{script}\n")
    (PROGRAMS / name).chmod(0o755)


@contextmanager
def own_network() -> Iterator[None]:
    """This thread and its programs see a network of their own, with nothing in it."""
    before = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
    os.unshare(os.CLONE_NEWNET)
    try:
        yield
    finally:
        os.setns(before, os.CLONE_NEWNET)
        os.close(before)


@contextmanager
def libvirt() -> Iterator[None]:
    """libvirt's daemon, in such folders, as programs find it on a node."""
    for name, text in LIBVIRT.items():
        Path("/etc/libvirt", name).write_text(text)
    _copy(KEPT, LEARNT)
    argv = ["libvirtd", "--pid-file", RUN / "pid"]
    with subprocess.Popen(argv, stderr=subprocess.DEVNULL) as daemon:
        try:
            wait_until(
                lambda: run(["virsh", "uri"], check=False).status == 0 or None,
                600,
                "libvirt to answer",
                where="libvirtd",
                interval=0.1,
            )
            yield
        finally:
            daemon.terminate()
    # tests.mutate can write nowhere.
    with suppress(OSError):
        _copy(LEARNT, KEPT)


def _copy(source: Path, target: Path) -> None:
    for path in source.glob("*.xml"):
        write_atomically(target / path.name, path.read_text(), mode=0o644)


def define(name: str, devices: str = "", firmware: str = "") -> None:
    """Define a virtual machine. devices, firmware: XML."""
    text = MACHINE.format(name=name, devices=devices, firmware=firmware)
    run(["virsh", "define", "/dev/stdin"], input=text)


@contextmanager
def btrfs(folder: Path, size: int = 256 << 20) -> Iterator[None]:
    """A btrfs in the folder; skips the test where none can be mounted."""
    image = folder.with_name(f"{folder.name}.img")
    with image.open("wb") as disk:
        disk.truncate(size)
    run(["mkfs.btrfs", "--quiet", image])
    if run(["mount", image, folder], check=False).status != 0:
        pytest.skip("this machine cannot mount a btrfs")
    yield
    run(["umount", folder])
