"""The tree that all nodes of the laboratory share: the newest built node, with this checkout."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES
from image.packaging.agent_deb import LIBRARY_DIR, NODE_TEMPLATES, copy_agent, render_package_files

TOP = Path(__file__).resolve().parents[2]
CACHE = Path(os.environ.get("SLIPWAY_CACHE", "/var/cache/slipway")) / "steps"
# For sbd this means that there is no watchdog. What pcs writes into its settings is read before.
SBD_UNIT = "[Service]\nEnvironmentFile=/etc/default/sbd-laboratory\n"
SBD_SETTINGS = "SBD_WATCHDOG_DEV=/dev/null\n"
# What a node of the laboratory starts by itself is what its cluster enables, and D-Bus.
WANTS = "etc/systemd/system/*.wants/*"
MASKED = (
    "apparmor.service",
    "console-getty.service",
    "e2scrub_reap.service",
    "getty.target",
    "kmod-static-nodes.service",
    "ldconfig.service",
    "systemd-firstboot.service",
    "systemd-hwdb-update.service",
    "systemd-logind.service",
    "systemd-modules-load.service",
    "systemd-networkd-wait-online.service",
    "systemd-sysctl.service",
    "systemd-timesyncd.service",
    "systemd-udev-trigger.service",
    "systemd-udevd.service",
    "systemd-update-utmp.service",
    "tmp.mount",
    "dev-hugepages.mount",
    "dev-mqueue.mount",
    "sys-kernel-config.mount",
    "sys-kernel-debug.mount",
    "sys-kernel-tracing.mount",
    "systemd-journal-catalog-update.service",
    "systemd-random-seed.service",
    "systemd-binfmt.service",
    "systemd-pstore.service",
    "systemd-tmpfiles-setup-dev.service",
    "systemd-tmpfiles-setup-dev-early.service",
    "lvm2-monitor.service",
    "blk-availability.service",
)


def layers() -> tuple[Path, Path]:
    """The newest built node in the cache: its own layer, and the packages' tree below it."""
    found = sorted((CACHE / "node").glob("*/inputs.json"), key=lambda path: path.stat().st_mtime)
    for inputs in reversed(found):
        packages = CACHE / "packages" / json.loads(inputs.read_text())["packages"] / "root"
        if packages.is_dir():
            return inputs.parent / "layer", packages
    raise FileNotFoundError("no built node in the cache; run ./build.sh")


def ceph_layer() -> Path:
    """The newest built Ceph layer in the cache, unpacked. It belongs on top of `layers()`."""
    if found := list((CACHE / "ceph").glob("*/inputs.json")):
        return max(found, key=lambda path: path.stat().st_mtime).parent / "layer"
    raise FileNotFoundError("no built Ceph layer in the cache; run ./build.sh")


def template() -> Path:
    """The image with the newest built template for containers."""
    found = (CACHE / "debian-template").glob("*/*.squashfs")
    return max(found, key=lambda path: path.stat().st_mtime)


@contextmanager
def shared_tree(
    folder: Path, released: Path | None = None, *, ceph: bool = False
) -> Iterator[list[Path]]:
    """The lower folders of every node's overlay, the first on top.

    folder: on the file system of the cache, whose trees are linked and not used in place, as a
    build may remove them meanwhile; released: the layer of an older release's node, to begin with.
    """
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    lower = []
    node, packages = layers()
    sources = {"ceph": ceph_layer()} if ceph else {}
    for name, source in (sources | {"node": released or node, "packages": packages}).items():
        lower.append(folder / name)
        run(["cp", "--archive", "--link", source, folder / name])
    upper, merged, work = (folder / name for name in ("checkout", "merged", "work"))
    for path in (upper, merged, work):
        path.mkdir()
    options = f"lowerdir={':'.join(map(str, lower))},upperdir={upper},workdir={work}"
    run(["mount", "-t", "overlay", "-o", options, "overlay", merged])
    try:
        if not released:
            lay_checkout(merged)
        prepare(merged)
    finally:
        run(["umount", merged])
    try:
        yield [upper, *lower]
    finally:
        shutil.rmtree(folder, ignore_errors=True)


def lay_checkout(root: Path) -> None:
    """Lay the checkout's agent over the tree."""
    agent = root / LIBRARY_DIR / "agent"
    built = {x: x.read_bytes() for x in agent.rglob("*") if x.is_file() and x.suffix != ".pyc"}
    for path in built:
        path.unlink()
    shutil.rmtree(root / LIBRARY_DIR / "config-templates", ignore_errors=True)
    copy_agent(TOP, root)
    for name in NODE_TEMPLATES:
        shutil.copytree(TEMPLATES / name, root / LIBRARY_DIR / "config-templates" / name)
    render_package_files(root)
    shutil.rmtree(root / "DEBIAN")
    run(["systemd-sysusers", f"--root={root}"])
    # Otherwise each node compiles the agent itself, and a confined service does so at every start.
    # The build's bytecode names its source by a hash, so it stays valid for unchanged files.
    changed = (x for x in agent.rglob("*.py") if x.read_bytes() != built.get(x))
    names = "".join(f"/{x.relative_to(root)}\n" for x in changed)
    run(["chroot", root, "python3", "-I", "-m", "py_compile", "-"], input=names)


def prepare(root: Path) -> None:
    """Leave out what a namespace cannot do."""
    for path in root.glob(WANTS):
        path.unlink()
    units = root / "etc/systemd/system"
    for unit in MASKED:
        (units / unit).unlink(missing_ok=True)
        (units / unit).symlink_to("/dev/null")
    (units / "default.target").unlink(missing_ok=True)
    (units / "default.target").symlink_to("/usr/lib/systemd/system/multi-user.target")
    disarm_fencing(root)


def disarm_fencing(root: Path) -> None:
    """Keep sbd and Pacemaker from resetting the host that runs the laboratory."""
    (drop_ins := root / "etc/systemd/system/sbd.service.d").mkdir()
    (drop_ins / "laboratory.conf").write_text(SBD_UNIT)
    (root / "etc/default/sbd-laboratory").write_text(SBD_SETTINGS)
    # A failed Pacemaker daemon must not reboot the host.
    settings = root / "etc/default/pacemaker"
    settings.write_text(settings.read_text() + "PCMK_panic_action=off\n")
