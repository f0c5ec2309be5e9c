"""A site's own stack: the storage stack with a package from Debian, a .deb, a file and a unit."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from agent.core.process import run

NAME = "filer"
STACK = f"""\
name = "{NAME}"
summary = "the site's file server"
extends = "storage"
files = "files"
debs = ["debs/greeting.deb"]

[[roles]]
name = "site"
summary = "a share with a greeting"
packages = ["kexec-tools"]
units = ["site-share.service"]
probes = [{{ kind = "command", argv = ["test", "-s", "/srv/share/greeting"] }}]
"""
GREETING = "served from ZFS\n"
FILES = {
    "etc/exports.d/site.exports": "/srv/share *(rw,insecure,no_subtree_check)\n",
    "usr/lib/systemd/system/site-share.service": """\
[Unit]
After=zfs-mount.service
Before=nfs-server.service
[Service]
Type=oneshot
RemainAfterExit=yes
ExecStart=-/usr/sbin/zfs create -o mountpoint=/srv/share rpool/share
ExecStart=/usr/bin/cp /usr/share/site/greeting /srv/share
ExecStart=/usr/sbin/exportfs -r
[Install]
WantedBy=multi-user.target
""",
}
PACKAGE = {
    "DEBIAN/control": """\
Package: site-greeting
Version: 1:2.0
Architecture: all
Maintainer: Site <root@example.org>
Description: a greeting
""",
    "usr/share/site/greeting": GREETING,
}
# With a fixed date, a second build finds the first one's steps in the cache.
DATE = 1_700_000_000


def write_site_stack(folder: Path) -> Path:
    """Write the stack into a directory, and return its file."""
    texts = {
        "stack.toml": STACK,
        **{f"files/{name}": text for name, text in FILES.items()},
        **{f"debs/tree/{name}": text for name, text in PACKAGE.items()},
    }
    for name, text in texts.items():
        (folder / name).parent.mkdir(parents=True, exist_ok=True)
        (folder / name).write_text(text)
    build = ["dpkg-deb", "--build", "--root-owner-group", "tree", "greeting.deb"]
    run(build, cwd=folder / "debs", env={"SOURCE_DATE_EPOCH": str(DATE)})
    shutil.rmtree(folder / "debs/tree")
    for path in folder.rglob("*"):
        os.utime(path, (DATE, DATE))
    return folder / "stack.toml"
