"""An upgraded node has the files of a freshly installed one. No node boots for this."""

from __future__ import annotations

import fnmatch
import os
import re
import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.template import TEMPLATES
from agent.lifecycle.upgrade.restore import list_dpkg_owned_paths
from agent.node.stack import load
from image.core.chroot import mount_overlay, mount_system_filesystems, run_in_chroot
from image.core.site_keys import SiteKeys
from image.packaging import agent_deb
from image.rootfs import node
from tests.cluster.released import released_layer
from tests.cluster.tree import CACHE, TOP, layers

pytestmark = pytest.mark.lab

STACK = TOP / "image/stacks/kvm-ha.toml"
# Initial values of state that each node has of its own: no package may replace them.
STATE = {
    *("etc/hostname", "etc/iscsi/initiatorname.iscsi", "etc/resolv.conf"),
    *("etc/subgid", "etc/subuid"),
}
# Images omit the documentation. An upgraded node may have it.
OMITTED = "usr/share/doc/*"
# Adding an account keeps the previous lists.
BACKUPS = {"etc/group-", "etc/gshadow-", "etc/passwd-", "etc/shadow-"}


@pytest.fixture(scope="module")
def built() -> Iterator[Path]:
    """This checkout's packages and the layer of its node, where overlayfs can use them."""
    folder, packages = CACHE.parent / "lab-files", layers()[1]
    shutil.rmtree(folder, ignore_errors=True)
    keys = SiteKeys(Path(os.environ["SLIPWAY_KEYS"]))
    agent_deb.build_node_debs(TOP, STACK, keys, folder, debian=packages)
    with pytest.MonkeyPatch.context() as patched:
        patched.setattr(node, "write_squashfs", lambda *_: None)
        node.build_node_image(
            load(STACK), packages, agent_deb.agent_deb_path(folder), folder, print
        )
    yield folder
    shutil.rmtree(folder)


def list_files(*trees: Path) -> set[str]:
    found = ((tree, x) for tree in trees for top in ("etc", "usr") for x in (tree / top).rglob("*"))
    return {str(x.relative_to(tree)) for tree, x in found if "__pycache__" not in x.parts}


def describe(path: Path) -> object:
    if path.is_symlink():
        return path.readlink()
    if not path.is_file():
        return None
    contents = path.read_bytes()
    if path.parts[-2:] == ("etc", "shadow"):
        # The third field is the day on which an account was created, and the old node is older.
        contents = re.sub(rb"(?m)^([^:]*:[^:]*:)\d+", rb"\1DAY", contents)
    return path.stat().st_mode, contents


def test_slipways_files_belong_to_its_package(built: Path) -> None:
    """The others that the image adds come from Debian's tools, such as links that enable units."""
    debian = layers()[1]
    added = {x for x in list_files(built / "layer") if not os.path.lexists(debian / x)}
    files = {x for x in added if (built / "layer" / x).is_file() and "/.updated" not in x}
    unowned = files - set(list_dpkg_owned_paths(built / "layer")) - STATE
    assert {x for x in unowned if not (built / "layer" / x).is_symlink()} == set()
    assert {x.removesuffix(".link") for x in list_files(TEMPLATES / "image")} - {
        "etc/iscsi"
    } == STATE


def test_an_upgraded_node_equals_a_fresh_one(built: Path) -> None:
    before, packages = released_layer(), layers()[1]
    with (
        mount_overlay([before, packages], built / "upgraded") as (upgraded, changed),
        mount_overlay([built / "layer", packages], built / "fresh") as (fresh, _),
    ):
        debs = [Path(shutil.copy(deb, upgraded / "tmp")).name for deb in built.glob("*.deb")]
        with mount_system_filesystems(upgraded):
            # Without --force-confold: a question about a configuration file would fail.
            for batch in node.order_for_dpkg([f"/tmp/{name}" for name in debs]):
                run_in_chroot(upgraded, ["dpkg", "--install", *batch])
        names = list_files(before, changed, built / "layer") - STATE - BACKUPS
        different = {x for x in names if describe(upgraded / x) != describe(fresh / x)}
        assert different - set(fnmatch.filter(different, OMITTED)) == set()
