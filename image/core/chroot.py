"""Root trees: mounts that a chroot needs, overlays over a tree, commands inside one."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path

from agent.core.command import Argument, Result, run
from agent.core.errors import SlipwayError
from image.core.progress import Listener

# Debian's archive by its public name, as apt brings it.
PUBLIC_ARCHIVE = "usr/share/doc/apt/examples/debian.sources"
# Documentation stays out of the node; licenses stay in.
DPKG_OPTIONS = (
    "force-unsafe-io",
    "path-exclude=/usr/share/man/*",
    "path-exclude=/usr/share/locale/*",
    "path-exclude=/usr/share/doc/*",
    "path-include=/usr/share/doc/*/copyright",
    f"path-include=/{PUBLIC_ARCHIVE}",
)

# Where apt keeps the files of what it has installed.
ARCHIVES = "var/cache/apt/archives"
# What installing packages leaves in a tree.
PACKAGING = (
    "etc/apt/apt.conf.d/99mmdebstrap",
    "etc/dpkg/dpkg.cfg.d/99mmdebstrap",
    "var/lib/apt/lists/*",
    "var/cache/apt/*.bin",
    f"{ARCHIVES}/*.deb",
    "var/lib/dpkg/*-old",
    "var/log/*",
    "tmp/*",
)
# What programs in a tree expect, as (type or --rbind source, path below the tree).
SYSTEM_MOUNTS = (("proc", "proc"), ("sysfs", "sys"), ("/dev", "dev"), ("tmpfs", "run"))
# Lies beside an image: how many bytes its files have in all.
UNPACKED_BYTES = "unpacked-bytes"


@contextmanager
def system_mounts(root: Path) -> Iterator[Path]:
    """/proc, /sys, /dev and an empty /run below root while the context lasts."""
    with ExitStack() as stack:
        for what, where in SYSTEM_MOUNTS:
            kind = ["--rbind", what] if what.startswith("/") else ["-t", what, what]
            run(["mount", *kind, root / where])
            stack.callback(run, ["umount", "--recursive", "--lazy", root / where])
        _place_resolver(root)
        yield root


def _place_resolver(root: Path) -> None:
    """A node's /etc/resolv.conf points here; apt in the tree needs one too."""
    resolver = root / "run/NetworkManager/resolv.conf"
    resolver.parent.mkdir()
    shutil.copyfile("/etc/resolv.conf", resolver)


def mmdebstrap_arguments(
    suite: str, apt: Path, root: Path, packages: Sequence[str], options: Sequence[str] = ()
) -> list[str]:
    """mmdebstrap's command line for a new tree. apt: the folder with sources.list and apt.conf."""
    return [
        *("mmdebstrap", "--mode=root", "--variant=minbase", "--format=directory"),
        f"--aptopt={apt / 'apt.conf'}",
        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS),
        *options,
        f"--include={','.join(packages)}",
        *(suite, str(root), str(apt / "sources.list")),
    ]


@contextmanager
def overlay(lower: Sequence[Path], scratch: Path) -> Iterator[tuple[Path, Path]]:
    """A writable view of trees, the first on top: gives (the merged tree, what changed)."""
    merged, upper, work = (scratch / name for name in ("merged", "upper", "work"))
    for folder in (merged, upper, work):
        folder.mkdir(parents=True)
    options = f"lowerdir={':'.join(map(str, lower))},upperdir={upper},workdir={work}"
    run(["mount", "-t", "overlay", "-o", options, "overlay", merged])
    try:
        yield merged, upper
    finally:
        run(["umount", merged])


def run_inside(
    root: Path, argv: Sequence[Argument], *, on_line: Callable[[str], None] | None = None
) -> Result:
    """Run a program of the tree, in the tree. No initramfs is made by packages on the way."""
    return run(["chroot", root, *argv], env={"INITRD": "No"}, on_line=on_line)


def apt_install(root: Path, apt: Path, packages: Sequence[str], hear: Listener) -> None:
    """Install packages in a tree, with the apt settings of this build (folder `apt`)."""
    for name in ("apt.conf", "sources.list"):
        shutil.copy(apt / name, root / "tmp" / name)
    # A finished node has other sources.
    sources = {"SourceList": "/tmp/sources.list", "SourceParts": "-"}
    setting = ["--config-file", "/tmp/apt.conf"]
    setting += [f"--option=Dir::Etc::{name}={value}" for name, value in sources.items()]
    run_inside(root, ["apt-get", *setting, "update"], on_line=hear)
    options = ["--yes", "--no-install-recommends"]
    options += [f"--option=DPkg::Options::=--{option}" for option in DPKG_OPTIONS]
    run_inside(root, ["apt-get", *setting, *options, "install", *packages], on_line=hear)


def apt_install_files(
    root: Path, apt: Path, files: Sequence[Path], hear: Listener, packages: Sequence[str] = ()
) -> None:
    """Install packages from files, with what they need, and others beside them."""
    for file in files:
        shutil.copy(file, root / "tmp" / file.name)
    apt_install(root, apt, [*(f"/tmp/{file.name}" for file in files), *packages], hear)


def kernel_version(root: Path) -> str:
    """The version of the tree's one kernel. Raises SlipwayError when there is not just one."""
    kernels = [path.name.removeprefix("vmlinuz-") for path in (root / "boot").glob("vmlinuz-*")]
    if len(kernels) != 1:
        raise SlipwayError(
            f"the image must hold one kernel, not {len(kernels)}", where=str(root / "boot")
        )
    return kernels[0]


def remove(root: Path, patterns: Iterable[str]) -> None:
    """Remove files and folders by patterns below the root."""
    for pattern in patterns:
        for path in root.glob(pattern):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()


def write_image(tree: Path, image: Path, hear: Listener, excluded: Sequence[str] = ()) -> None:
    """Write a tree as a squashfs image, with UNPACKED_BYTES. excluded: wildcards below it."""
    left_out = [f"--exclude={tree / pattern}" for pattern in excluded]
    size = run(["du", "--summarize", "--bytes", *left_out, tree]).stdout.split()[0]
    image.with_name(UNPACKED_BYTES).write_text(size)
    run(squashfs_arguments(tree, image, excluded), on_line=hear)


def squashfs_arguments(source: Path, output: Path, excluded: Sequence[str] = ()) -> list[str]:
    """mksquashfs's command line. excluded: wildcards below the source; they come last, because
    everything after -e is one.

    zstd 9 with 128 KiB blocks: 2 % larger than level 15 and made in a sixth of the time.
    """
    arguments = ["mksquashfs", str(source), str(output), "-noappend", "-comp", "zstd"]
    arguments += ["-Xcompression-level", "9", "-b", "128K", "-no-progress", "-wildcards"]
    return [*arguments, "-e", *excluded] if excluded else arguments
