"""OpenZFS's kernel modules: compile them, or carry the result from one build to another."""

from __future__ import annotations

import json
import os
import re
import shutil
import tarfile
from collections.abc import Mapping, Sequence
from io import BytesIO
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.core.chroot import (
    apt_install,
    make_mmdebstrap_command,
    mount_overlay,
    mount_system_filesystems,
    read_kernel_version,
    run_apt,
    run_in_chroot,
)
from image.core.lock import parse_paragraphs
from image.core.progress import OutputListener

SOURCE_PACKAGE = "zfs-dkms"
COMPILER_PACKAGES = ("file", "gcc", "libc6-dev", "make")
# The modules contain this path.
SOURCE_DIR = "usr/src/zfs"
MODULES = ("spl.ko.xz", "zfs.ko.xz")
# BTF is derived from the debug information, so it must be off too. configure clears MAKEFLAGS.
NO_DEBUG_INFO = ("KCFLAGS=-g0", "KAFLAGS=-g0", "GNUMAKEFLAGS=CONFIG_DEBUG_INFO_BTF_MODULES=")
# The kernel's own decompressor supports only these settings.
XZ = ("xz", "--check=crc32", "--lzma2=dict=1MiB", "--threads=1")
EXPORT_NAME, EXPORTED_INPUTS = "slipway-zfs-modules.tar", "inputs.json"
MAX_EXPORT_BYTES = 64 << 20


def build_zfs_modules(
    suite: str,
    packages: Sequence[str],
    apt: Path,
    folder: Path,
    hear: OutputListener,
    variables: Sequence[str] = NO_DEBUG_INFO,
) -> None:
    """Compile the modules in a small tree of their own, so that they need not wait for the node's.

    Args:
        packages: The packages of that tree: a kernel, its headers and the compiler.
    """
    root = folder / "root"
    run(make_mmdebstrap_command(suite, apt, root, packages), env={"INITRD": "No"}, on_line=hear)
    compile_zfs_modules(root, apt, folder, hear, variables)
    shutil.rmtree(root)


def compile_zfs_modules(
    packages: Path,
    apt: Path,
    folder: Path,
    hear: OutputListener,
    variables: Sequence[str] = NO_DEBUG_INFO,
) -> None:
    """Compile unsigned modules for the kernel of the tree `packages` into `folder`/modules.

    Args:
        variables: The environment of configure and make.
    """
    with mount_overlay([packages], folder / "overlay") as (root, _):
        kernel = read_kernel_version(root)
        with mount_system_filesystems(root):
            apt_install(root, apt, [f"linux-headers-{kernel}", *COMPILER_PACKAGES], hear)
            _unpack_source(root, apt, hear)
            check_kernel_is_supported((root / SOURCE_DIR / "META").read_text(), kernel)
            headers = f"/usr/lib/modules/{kernel}"
            configure = ["./configure", "--disable-dependency-tracking", "--prefix=/usr"]
            configure += ["--with-config=kernel", f"--with-linux={headers}/source"]
            configure += [f"--with-linux-obj={headers}/build"]
            # The other steps run at the same time, and most of them wait for each other.
            enter = ["nice", "env", f"--chdir=/{SOURCE_DIR}", *variables]
            names = [f"module/{name.removesuffix('.xz')}" for name in MODULES]
            make = ["make", f"--jobs={len(os.sched_getaffinity(0))}"]
            for command in (configure, make, ["strip", "--strip-debug", *names]):
                run_in_chroot(root, [*enter, *command], on_line=hear)
        (folder / "modules").mkdir()
        run([*XZ, *(shutil.copy(root / SOURCE_DIR / x, folder / "modules") for x in names)])
    shutil.rmtree(folder / "overlay")


def check_kernel_is_supported(meta: str, kernel: str) -> None:
    """Raise SlipwayError if OpenZFS's file META says that the kernel is too new."""
    (fields,) = parse_paragraphs(meta)
    newest = fields["Linux-Maximum"]
    supported, wanted = ([*map(int, re.findall(r"\d+", x)[:2])] for x in (newest, kernel))
    if wanted > supported:
        raise SlipwayError(
            f"Debian has no OpenZFS for Linux {kernel}: its OpenZFS {fields['Version']} supports "
            f"Linux up to {newest}",
            hint="Build with --without-zfs, or with --locked from an earlier release, until "
            "Debian has updated OpenZFS.",
        )


def _unpack_source(root: Path, apt: Path, hear: OutputListener) -> None:
    """Unpack the source without installing its package, which would compile it with DKMS."""
    run_apt(root, apt, ["download", SOURCE_PACKAGE], hear)
    (deb,) = root.glob(f"{SOURCE_PACKAGE}_*.deb")
    run(["dpkg-deb", "--extract", deb, root / "source"])
    (source,) = root.glob("source/usr/src/zfs-*")
    source.rename(root / SOURCE_DIR)


def export_zfs_modules(folder: Path, inputs: Mapping[str, str]) -> None:
    """Write a tar file into `folder` with its modules, and the inputs that they were built from."""
    contents = {EXPORTED_INPUTS: json.dumps(inputs, indent=2, sort_keys=True).encode()}
    contents |= {name: (folder / "modules" / name).read_bytes() for name in MODULES}
    with tarfile.open(folder / EXPORT_NAME, "w") as archive:
        for name, data in contents.items():
            member = tarfile.TarInfo(name)
            member.size = len(data)
            archive.addfile(member, BytesIO(data))


def read_exported_modules(file: Path) -> tuple[object, dict[str, bytes]]:
    """Return the inputs and the modules in an exported file. Raises SlipwayError."""
    try:
        if file.stat().st_size > MAX_EXPORT_BYTES:
            raise ValueError("it is larger than 64 MiB")
        with tarfile.open(file, "r:") as archive:
            inputs = json.loads(_read_member(archive, EXPORTED_INPUTS))
            modules = {name: _read_member(archive, name) for name in MODULES}
        for name, data in modules.items():
            if run(["xz", "--test"], input=data, check=False).status:
                raise ValueError(f"{name} is damaged")
    except (OSError, KeyError, ValueError, RecursionError, tarfile.TarError) as error:
        raise SlipwayError(
            f"the file has no exported OpenZFS modules: {error}",
            where=str(file),
            hint=f"Name the {EXPORT_NAME} from another build's output directory.",
        ) from error
    return inputs, modules


def _read_member(archive: tarfile.TarFile, name: str) -> bytes:
    member = archive.getmember(name)
    stream = archive.extractfile(member) if member.isfile() and not member.issparse() else None
    if stream is None:
        raise ValueError(f"{name} is not a regular file")
    return stream.read()


def write_modules(modules: Mapping[str, bytes], inputs: Mapping[str, str], folder: Path) -> None:
    """Store imported modules in `folder`, as if they had been compiled there."""
    (folder / "modules").mkdir()
    for name, data in modules.items():
        (folder / "modules" / name).write_bytes(data)
    export_zfs_modules(folder, inputs)
