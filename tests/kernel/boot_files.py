"""Builds the initrd of the VM, and the layer that has this checkout and pytest."""

import re
import shutil
from pathlib import Path

from agent.core.process import run
from image.packaging.agent_deb import LIBRARY_DIR, copy_sources, render_package_files
from image.tryout.iso import OUT
from tests.places import TOP

NETBOOT = OUT / "netboot"
KERNEL_IMAGE, NODE = NETBOOT / "live/vmlinuz", NETBOOT / "live/10-node.squashfs"
LAYERS = (NODE, NETBOOT / "layers/zfs.squashfs")
MODULES = ("virtio_blk", "squashfs", "overlay")
PACKAGES = Path("usr/lib/python3/dist-packages")
# pytest, and what the server of ZFS over iSCSI needs.
PYTHON = "_pytest iniconfig packaging pluggy pygments pytest pyudev rtslib rtslib_fb py.py".split()
HERE = Path(__file__).parent


def build_initrd(folder):
    tree, found = folder / "initrd", folder / "modules"
    for name in ("bin", "dev", "layers"):
        (tree / name).mkdir(parents=True)
    patterns = [f"usr/lib/modules/*/kernel/{x}" for x in ("fs/squashfs", "fs/overlayfs")]
    run(["unsquashfs", "-d", found, NODE, *patterns, "usr/lib/modules/*/kernel/drivers/block"])
    for name in MODULES:
        run(["unxz", packed := next(found.rglob(f"{name}.ko.xz"))])
        shutil.copy(packed.with_suffix(""), tree)
    shutil.copy("/usr/bin/busybox", tree / "bin")
    for library in re.findall(r"(/\S+) \(0x", run(["ldd", "/usr/bin/busybox"]).stdout):
        run(["cp", "--dereference", "--parents", library, tree])
    shutil.copy(HERE / "scripts/init", tree)
    run(["sh", "-c", 'cd "$1" && find . | cpio --quiet -o -H newc >../initrd.img', "sh", tree])
    return folder / "initrd.img"


def build_layer(folder):
    tree = folder / "layer"
    copy_sources(("agent", "config-templates", "image", "tests"), TOP, tree / LIBRARY_DIR)
    render_package_files(tree)
    shutil.rmtree(tree / "DEBIAN")
    (tree / PACKAGES).mkdir(parents=True)
    found = [path for name in PYTHON if (path := Path("/", PACKAGES, name)).exists()]
    run(["cp", "--archive", *found, tree / PACKAGES])
    run(["install", "-D", HERE / "scripts/systemctl", tree / "usr/bin/systemctl"])
    # Compiling takes minutes under emulation.
    compile_all = ["python3", "-E", "-m", "compileall", "-qf", "--invalidation-mode=unchecked-hash"]
    run([*compile_all, "-s", tree, "-p", "/", tree / PACKAGES, tree / LIBRARY_DIR / "agent"])
    run(["mksquashfs", tree, folder / "layer.squashfs", "-quiet", "-no-compression"])
    return folder / "layer.squashfs"
