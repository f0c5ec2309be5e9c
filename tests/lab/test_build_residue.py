"""No image on the ISO names the build host, its mirror, its name servers or its folders."""

from __future__ import annotations

import os
import re
import shutil
import socket
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.process import run
from image.tryout import iso
from tests.places import TOP

pytestmark = pytest.mark.lab

CACHE = Path(os.environ["SLIPWAY_CACHE"])
# How each kind of image is unpacked: "$1" into the new folder "$2". "$3" is a node's tree.
UNPACK = {
    "*.squashfs": 'unsquashfs -quiet -no-progress -no-xattrs -dest "$2" "$1"',
    "initrd.img": '"$3/usr/bin/unmkinitramfs" "$1" "$2"',
    "*.tar.zst": 'mkdir "$2" && tar --extract --file "$1" --directory "$2"',
    "slipway*.deb": 'dpkg-deb --raw-extract "$1" "$2"',
}
# A short host name also occurs as a word in programs and texts, but not in these folders.
SETTINGS = ("etc", "conf", "var/lib", "var/cache/debconf", "boot/grub")
PUBLIC_MIRROR = re.compile(r"https?://(deb|security)\.debian\.org/")


def unpack_nested(folder: Path, node: Path) -> Iterator[Path]:
    """The folder, and one for each image below it. Each is deleted when the next is asked for."""
    yield folder
    for pattern, script in UNPACK.items():
        for image in sorted(folder.rglob(pattern)):
            if not image.is_symlink():
                inner = image.with_name(f"{image.name}.d")
                run(["sh", "-c", script, "sh", image, inner, node])
                yield from unpack_nested(inner, node)
    shutil.rmtree(folder)


def search(folder: Path, *options: str | Path) -> list[str]:
    """The files below a folder that grep finds with these options."""
    found = run(["grep", "--recursive", "--files-with-matches", *options, folder], check=False)
    assert found.status in (0, 1), found.stderr
    return found.stdout.splitlines()


def list_build_texts() -> list[str]:
    """The build's folders, its lines for apt and the resolver, and a mirror that is not public."""
    sources = (CACHE / "apt/sources.list").read_text()
    mirrors = [url for url in re.findall(r"\w+://\S+", sources) if not PUBLIC_MIRROR.match(url)]
    resolvers = re.findall(r"^nameserver (?!127\.)\S+", Path("/etc/resolv.conf").read_text(), re.M)
    lines = [line for line in sources.splitlines() if line.startswith("deb ")]
    return [f"{CACHE}/steps", f"{TOP}/", *lines, *mirrors, *resolvers]


def find_host_name(root: Path) -> Iterator[str]:
    name = re.escape(socket.gethostname().partition(".")[0])
    as_value = rf"""^[^#]*(?:^|[=:@"']|HOMEHOST|127\.0\.1\.1)\s*{name}(?:$|["'])"""
    for folder in (x for place in SETTINGS for x in (root / place, root / "main" / place)):
        if folder.is_dir() and not folder.is_symlink():
            yield from search(folder, "-I", "--perl-regexp", as_value)
            yield from search(folder, "--include=mdadm.conf", "^ARRAY")


def test_no_image_has_traces_of_the_build_host(built_iso: Path, folder: Path) -> None:
    top = folder / "iso"
    run(["xorriso", "-osirrox", "on", "-indev", built_iso, "-extract", "/", top])
    # The tools tree has no unmkinitramfs, and the node has.
    image = top / iso.NODE_IMAGE.lstrip("/")
    run(["unsquashfs", "-quiet", "-dest", folder / "node", image, "usr/bin/unmkinitramfs"])
    texts = [f"--regexp={text}" for text in list_build_texts()]
    searched, found = set(), []
    for root in unpack_nested(top, folder / "node"):
        searched.add(root.name.removesuffix(".d"))
        found += [*search(root, "--fixed-strings", *texts), *find_host_name(root)]
    assert [os.path.relpath(path, top) for path in found] == []
    assert {"10-node.squashfs", "20-installer.squashfs", "zfs.squashfs", "initrd.img"} < searched
    assert {"ceph.squashfs", "zfs-ceph.squashfs"} < searched
    assert any(name.endswith(".tar.zst") for name in searched)
