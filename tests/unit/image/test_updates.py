"""An update of Debian's packages on a node: what Slipway has set stays, and nobody is asked."""

from __future__ import annotations

import re
from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES

SETTINGS = TEMPLATES / "package/etc/apt/apt.conf.d/80slipway"
CONTROL = """Package: daemon
Version: {}
Architecture: all
Maintainer: Nobody <nobody@example.org>
Description: has a configuration file
"""


def package(folder: Path, version: str) -> Path:
    """A package whose configuration file says its version."""
    tree = folder / version
    files = {
        "DEBIAN/control": CONTROL.format(version),
        "DEBIAN/conffiles": "/etc/daemon.conf\n",
        "etc/daemon.conf": f"version = {version}\n",
    }
    for name, text in files.items():
        (tree / name).parent.mkdir(parents=True, exist_ok=True)
        (tree / name).write_text(text)
    run(["dpkg-deb", "--build", "--root-owner-group", tree, folder / f"{version}.deb"])
    return folder / f"{version}.deb"


def test_a_configuration_file_that_was_changed_stays(tmp_path: Path) -> None:
    said = run(["apt-config", "--config-file", SETTINGS, "dump"]).stdout
    options = [line.split('"')[1] for line in said.splitlines() if "--force" in line]
    root = tmp_path / "root"
    (root / "var/lib/dpkg").mkdir(parents=True)
    (root / "var/lib/dpkg/status").touch()
    install = ["dpkg", f"--root={root}", "--force-not-root", "--force-script-chrootless"]
    run([*install, "--install", package(tmp_path, "1")])
    (root / "etc/daemon.conf").write_text("set by Slipway\n")
    run([*install, *options, "--install", package(tmp_path, "2")])
    assert (root / "etc/daemon.conf").read_text() == "set by Slipway\n"
    assert (root / "etc/daemon.conf.dpkg-dist").read_text() == "version = 2\n"


def test_unattended_updates_skip_all_of_ceph() -> None:
    """Its daemons load plugins and libraries that must have their own version."""
    key = "Unattended-Upgrade::Package-Blacklist"
    dump = ["apt-config", "--config-file", SETTINGS, "dump", "--no-empty", "--format=%v%n", key]
    skipped = re.compile("|".join(run(dump).stdout.split()))
    ceph = "ceph-osd libcephfs2 librados2 librbd1 librgw2 libsqlite3-mod-ceph python3-rados"
    assert all(map(skipped.match, ceph.split()))
    assert not any(map(skipped.match, ("libsqlite3-0", "python3-requests")))
