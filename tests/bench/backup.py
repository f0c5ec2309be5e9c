"""`./build.sh bench backup`: a backup to a directory, restic on the image file, and a repository.

A paused VM has a qcow2 disk that is full of half-compressible data. It is backed up, 1 % of it is
overwritten in runs of 1 MiB, it is backed up again, and that backup is restored and compared.
"""

from __future__ import annotations

import os
import random
import shutil
import sys
import time
import traceback
from collections.abc import Callable
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.backup.repository import access, restic
from agent.backup.repository.model import Repository
from agent.backup.repository.section import SECTION
from agent.configuration import change_section
from agent.core.process import run
from agent.core.progress import listening
from agent.node import config
from tests.unit.agent.backup.transfer.guests import DISK, MIB, back_up, guest_io, restore
from tests.unit.agent.backup.vms import IMAGES, SETTINGS
from tests.unit.agent.own_node import MS_BIND, define, libvirt, mount, own_folders

SIZES_MIB = (100, 1000)
FULL, PLAIN, NEW = "directory", "restic on the file", "repository"
# The repository against the directory. For memory, the larger disk against the smaller one.
GOALS = {"read": 1 / 10, "stored": 1 / 20, "restore": 2.0, "memory": 1.5}
IMAGE = IMAGES / "web.qcow2"
chance = random.Random(1)


@dataclass(frozen=True)
class Cost:
    """What one step has used. `memory` is the peak of its largest process; sizes are in MiB."""

    seconds: float
    cpu: float
    read: float
    stored: float
    memory: float


def make_data() -> bytes:
    """Return 1 MiB of unique data, of which a compressor saves half."""
    return b"".join(chance.randbytes(2048) + bytes(2048) for _ in range(MIB // 4096))


def measure(action: Callable[[], object], target: Path) -> Cost:
    """Run an action in a process of its own. The CPU time and the reads include those of QEMU."""
    qemu = Path("/proc", Path("/run/libvirt/qemu/web.pid").read_text().strip())

    def read_counters() -> tuple[float, ...]:
        ticks = (qemu / "stat").read_text().rpartition(")")[2].split()[11:13]
        read = int((qemu / "io").read_text().split()[1])
        stored = int(run(["du", "--summarize", "--block-size=1", target]).stdout.split()[0])
        return sum(map(int, ticks)) / os.sysconf("SC_CLK_TCK"), read / MIB, stored / MIB

    os.sync()
    before, start = read_counters(), time.monotonic()
    if not (pid := os.fork()):
        try:
            with listening(lambda _message: None):
                action()
        except Exception:
            traceback.print_exc()
            os._exit(1)
        os._exit(0)
    _, status, usage = os.wait4(pid, 0)
    seconds = time.monotonic() - start
    if status:
        sys.exit("a step has failed")
    cpu, read, stored = (new - old for new, old in zip(read_counters(), before, strict=True))
    return Cost(
        seconds, cpu + usage.ru_utime + usage.ru_stime, read, stored, usage.ru_maxrss / 1024
    )


def compare(size: int, folder: Path) -> dict[tuple[str, str], Cost]:
    """Return the cost of each step and method for a disk of this many MiB."""
    places = {FULL: folder / "full", PLAIN: folder / "plain", NEW: folder / "vault"}
    places[FULL].mkdir()
    named = {
        x.name: Repository(location=str(x), password="secret") for x in (places[PLAIN], places[NEW])
    }
    change_section(SECTION, lambda _: named)
    for name in named:
        access.open_repository(name).run("init")
    plain, piece = access.open_repository("plain"), folder / "piece"
    with piece.open("wb") as file:
        file.writelines(make_data() for _ in range(size))
    run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", piece, IMAGE])
    define("web", DISK.format("qcow2", IMAGE, "vda", ""))
    run(["virsh", "start", "web", "--paused"])
    backups = {
        FULL: lambda: back_up("web", str(places[FULL])),
        PLAIN: lambda: plain.run("backup", IMAGE),
        NEW: lambda: back_up("web"),
    }
    costs = {("first", x): measure(action, places[x]) for x, action in backups.items()}
    for _ in range(size // 100):
        piece.write_bytes(make_data())
        guest_io("web", f"write -q -s {piece} {chance.randrange((size - 1) * 256) * 4096} 1M")
    guest_io("web", "flush")
    costs |= {("changed", x): measure(action, places[x]) for x, action in backups.items()}
    copy = IMAGES / "copy-vda.qcow2"
    restores = {
        FULL: lambda: restore("web", "copy", str(places[FULL])),
        PLAIN: lambda: plain.run("dump", f"--target={copy}", "latest", IMAGE),
        NEW: lambda: restore("web", "copy"),
    }
    for method, action in restores.items():
        # Only some of the methods flush the disk themselves.
        costs["restore", method] = measure(lambda act=action: (act(), run(["sync", copy])), IMAGES)
        run(["qemu-img", "compare", "--force-share", IMAGE, copy])
        run(["virsh", "undefine", "copy"], check=False)
        copy.unlink()
    for verb in ("destroy", "undefine"):
        run(["virsh", verb, "web"])
    for place in places.values():
        shutil.rmtree(place)
    return costs


def report(size: int, costs: dict[tuple[str, str], Cost]) -> dict[str, float]:
    """Print the costs, and return the ratios."""
    print(f"\n{f'{size} MiB':28} seconds   CPU s  read MiB  stored MiB  RAM MiB")
    for (step, method), x in costs.items():
        read = "" if step == "restore" else "all" if method == PLAIN else f"{x.read:.1f}"
        figures = f"{x.seconds:7.1f} {x.cpu:7.1f} {read:>9} {x.stored:11.1f} {x.memory:8.0f}"
        print(f"{step:8} {method:19} {figures}", flush=True)
    new, full = costs["changed", NEW], costs["changed", FULL]
    return {
        "read": new.read / full.read,
        "stored": new.stored / full.stored,
        "restore": costs["restore", NEW].seconds / costs["restore", FULL].seconds,
    }


def main() -> int:
    """Print the costs and the ratios. Returns 1 if a goal is missed."""
    with TemporaryDirectory(dir=os.environ["SLIPWAY_OUT"]) as name, TemporaryDirectory() as memory:
        folder, ratios, peaks = Path(name), [], []
        restic.CACHE_DIR = folder / "cache"
        with own_folders(Path(memory)), libvirt():
            (folder / "images").mkdir()
            mount(str(folder / "images"), IMAGES, flags=MS_BIND)
            config.PATH.parent.mkdir(exist_ok=True)
            config.PATH.write_text(SETTINGS)
            run(["virsh", "pool-create-as", "local", "dir", "--target", IMAGES])
            for size in SIZES_MIB:
                costs = compare(size, folder)
                ratios += [(key, f"{size} MiB", x) for key, x in report(size, costs).items()]
                peaks.append(max(x.memory for (_, method), x in costs.items() if method == NEW))
    ratios.append(("memory", "larger disk", peaks[1] / peaks[0]))
    print()
    for key, subject, ratio in ratios:
        print(f"{key:8} {subject:12} {ratio:6.3f} (goal: at most {GOALS[key]:g})")
    return int(any(ratio > GOALS[key] for key, _, ratio in ratios))


if __name__ == "__main__":
    sys.exit(main())
