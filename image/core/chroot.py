"""Create root file system trees, overlay them, run commands in them and pack them as images."""

from __future__ import annotations

import shutil
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from urllib.parse import quote

from agent.core.errors import SlipwayError
from agent.core.process import Argument, ProcessResult, run
from image.core.progress import OutputListener

# apt's example sources file, which has the public URLs of Debian's archive.
PUBLIC_SOURCES_FILE = "usr/share/doc/apt/examples/debian.sources"
# Debian's documentation is excluded from the node, except for the licenses.
DPKG_OPTIONS = (
    "force-unsafe-io",
    "path-exclude=/usr/share/man/*",
    "path-exclude=/usr/share/locale/*",
    "path-exclude=/usr/share/doc/*",
    "path-include=/usr/share/doc/*/copyright",
    f"path-include=/{PUBLIC_SOURCES_FILE}",
)

# apt's cache of downloaded packages.
APT_CACHE_DIR = "var/cache/apt/archives"
APT_MOUNT_POINT = "/run/apt"
# Files that package installation leaves behind in a tree.
PACKAGING_LEFTOVERS = (
    "etc/apt/apt.conf.d/99mmdebstrap",
    "etc/dpkg/dpkg.cfg.d/99mmdebstrap",
    "var/lib/apt/lists/*",
    "var/cache/apt/*.bin",
    f"{APT_CACHE_DIR}/*.deb",
    "var/lib/dpkg/*-old",
    "var/cache/debconf/*-old",
    "var/cache/ldconfig/*",
    "var/cache/man/*/",
    "var/cache/man/index.db",
    "var/log/journal",
    "tmp/*",
)
# The mounts that a chroot needs: (file system type or bind source, mount point).
SYSTEM_MOUNTS = (("proc", "proc"), ("sysfs", "sys"), ("/dev", "dev"), ("tmpfs", "run"))
RESOLVER_FILE = "run/NetworkManager/resolv.conf"
# A file next to an image that holds the total size of the image's files.
UNPACKED_SIZE_FILE = "unpacked-bytes"


@contextmanager
def mount_system_filesystems(root: Path) -> Iterator[Path]:
    """Mount /proc, /sys, /dev and an empty /run below `root` for the duration of the block."""
    with ExitStack() as stack:
        for what, where in SYSTEM_MOUNTS:
            kind = ["--rbind", what] if what.startswith("/") else ["-t", what, what]
            run(["mount", *kind, root / where])
            stack.callback(run, ["umount", "--recursive", "--lazy", root / where])
        _place_resolver(root)
        yield root


def _place_resolver(root: Path) -> None:
    """Copy the host's resolv.conf to the target of the tree's symlink, so that apt has DNS."""
    resolver = root / RESOLVER_FILE
    resolver.parent.mkdir()
    shutil.copyfile("/etc/resolv.conf", resolver)


def make_mmdebstrap_command(
    suite: str, apt: Path, root: Path, packages: Sequence[str], options: Sequence[str] = ()
) -> list[str]:
    """Return the command that bootstraps a tree. `apt` holds sources.list and apt.conf."""
    return [
        *("mmdebstrap", "--mode=root", "--variant=minbase", "--format=directory"),
        f"--aptopt={apt / 'apt.conf'}",
        *(f"--dpkgopt={option}" for option in DPKG_OPTIONS),
        *options,
        f"--include={','.join(packages)}",
        *(suite, str(root), str(apt / "sources.list")),
    ]


@contextmanager
def mount_overlay(lower: Sequence[Path], scratch: Path) -> Iterator[tuple[Path, Path]]:
    """Mount a writable overlay on trees, the first on top. Yields (merged tree, upper layer)."""
    merged, upper, work = (scratch / name for name in ("merged", "upper", "work"))
    for folder in (merged, upper, work):
        folder.mkdir(parents=True)
    options = f"lowerdir={':'.join(map(str, lower))},upperdir={upper},workdir={work}"
    run(["mount", "-t", "overlay", "-o", options, "overlay", merged])
    try:
        yield merged, upper
    finally:
        run(["umount", merged])


def run_in_chroot(
    root: Path, argv: Sequence[Argument], *, on_line: Callable[[str], None] | None = None
) -> ProcessResult:
    """Run a program in a chroot. Packages that it installs do not generate an initramfs."""
    return run(["chroot", root, *argv], env={"INITRD": "No"}, on_line=on_line)


def run_apt(root: Path, apt: Path, words: Sequence[str], hear: OutputListener) -> None:
    """Update a tree's package lists and run apt-get there. The tree must have /run mounted.

    Args:
        apt: The directory with sources.list and apt.conf, and perhaps the repository itself.
    """
    inside = root / APT_MOUNT_POINT.lstrip("/")
    inside.mkdir(exist_ok=True)
    sources = (
        (apt / "sources.list").read_text().replace(f":{quote(str(apt))} ", f":{APT_MOUNT_POINT} ")
    )
    (root / "run/sources.list").write_text(sources)
    # The node's own sources differ from the build's, so they are ignored here.
    options = {"SourceList": "/run/sources.list", "SourceParts": "-"}
    command = ["apt-get", "--config-file", f"{APT_MOUNT_POINT}/apt.conf"]
    command += [f"--option=Dir::Etc::{name}={value}" for name, value in options.items()]
    run(["mount", "--bind", apt, inside])
    try:
        for each in (["update"], words):
            run_in_chroot(root, [*command, *each], on_line=hear)
    finally:
        run(["umount", "--lazy", inside])


def apt_install(root: Path, apt: Path, packages: Sequence[str], hear: OutputListener) -> None:
    """Install packages in a tree, using the build's apt configuration in the directory `apt`."""
    options = ["--yes", "--no-install-recommends"]
    options += [f"--option=DPkg::Options::=--{option}" for option in DPKG_OPTIONS]
    run_apt(root, apt, [*options, "install", *packages], hear)


def apt_install_files(
    root: Path, apt: Path, files: Sequence[Path], hear: OutputListener, packages: Sequence[str] = ()
) -> None:
    """Install .deb files with their dependencies, and the named `packages` from the archive."""
    for file in files:
        shutil.copy(file, root / "tmp" / file.name)
    apt_install(root, apt, [*(f"/tmp/{file.name}" for file in files), *packages], hear)


def read_kernel_version(root: Path) -> str:
    """Return the version of the tree's kernel. Raises SlipwayError unless there is exactly one."""
    kernels = [path.name.removeprefix("vmlinuz-") for path in (root / "boot").glob("vmlinuz-*")]
    if len(kernels) != 1:
        raise SlipwayError(
            f"the image must hold one kernel, not {len(kernels)}", where=str(root / "boot")
        )
    return kernels[0]


def delete_matching_paths(root: Path, patterns: Iterable[str]) -> None:
    """Delete the files and directories below `root` that match the glob patterns."""
    for pattern in patterns:
        for path in root.glob(pattern):
            if path.is_dir() and not path.is_symlink():
                shutil.rmtree(path)
            else:
                path.unlink()


def delete_logs(root: Path) -> None:
    """Delete the files below /var/log. The directories stay, because services expect them."""
    for path in sorted((root / "var/log").rglob("*")):
        if path.is_symlink() or not path.is_dir():
            path.unlink()


def write_squashfs(
    tree: Path, image: Path, hear: OutputListener, excluded: Sequence[str] = ()
) -> None:
    """Pack a tree as a squashfs image, and write its unpacked size next to it.

    Args:
        excluded: Glob patterns, relative to the tree.
    """
    left_out = [f"--exclude={tree / pattern}" for pattern in excluded]
    size = run(["du", "--summarize", "--bytes", *left_out, tree]).stdout.split()[0]
    image.with_name(UNPACKED_SIZE_FILE).write_text(size)
    run(make_mksquashfs_command(tree, image, excluded), on_line=hear)


def make_mksquashfs_command(source: Path, output: Path, excluded: Sequence[str] = ()) -> list[str]:
    """Return the mksquashfs command.

    The `excluded` patterns come last, because mksquashfs treats everything after -e as a pattern.
    zstd level 9 is 2 % larger than level 15, and six times as fast. Larger blocks would slow down
    the live system, which reads many small files.
    """
    arguments = ["mksquashfs", str(source), str(output), "-noappend", "-comp", "zstd"]
    arguments += ["-Xcompression-level", "9", "-b", "256K", "-no-progress", "-wildcards"]
    # In the files of a layer, overlayfs records inode numbers of the build host.
    arguments += ["-xattrs-exclude", r"^trusted\.overlay\."]
    return [*arguments, "-e", *excluded] if excluded else arguments
