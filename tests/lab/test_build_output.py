"""The build's output is small, has a valid bill of materials, and can be reproduced."""

from __future__ import annotations

import json
import os
import shutil
from collections.abc import Iterator, Sequence
from pathlib import Path
from tempfile import mkdtemp

import pytest
from cyclonedx.schema import SchemaVersion
from cyclonedx.validation.json import JsonStrictValidator

from agent.core.process import run
from image.core.lock import parse_paragraphs
from image.packaging.agent_deb import MANUAL_DIR
from image.pipeline import why_big
from image.pipeline.steps import BOM_NAME, INSTALL_ISO_NAME
from tests import rebuild

pytestmark = pytest.mark.lab

SLOW_STEPS = (
    *("packages", "zfs-modules", "zfs-packages", "live", "node", "zfs", "debian-template"),
    *("ceph-package", "ceph", "zfs-ceph", "bill"),
)
LAYERS = ("layers/zfs", "layers/ceph", "layers/zfs-ceph")


@pytest.fixture
def out(built_iso: Path) -> Path:
    return built_iso.parent


@pytest.fixture
def scratch() -> Iterator[Path]:
    """A directory on the cache's file system, for hard links and overlays."""
    folder = Path(mkdtemp(dir=os.environ["SLIPWAY_CACHE"], prefix="rebuild-"))
    folder.chmod(0o755)
    yield folder
    shutil.rmtree(folder)


def test_the_installation_iso_lacks_only_the_repository(built_iso: Path, out: Path) -> None:
    small, full = map(why_big.measure_iso, (out / INSTALL_ISO_NAME, built_iso))
    assert full.pop("repository") > 100e6
    assert small == full and "layers/zfs.squashfs" in small
    ceph, both = small["layers/ceph.squashfs"], small["layers/zfs-ceph.squashfs"]
    assert 0 < ceph <= 77e6 and 0 < both <= 1e6


def unpack(out: Path, root: Path, images: Sequence[str], *paths: str) -> Path:
    """Unpack images on top of each other, as the installer does."""
    for image in images:
        file = out / f"netboot/{image}.squashfs"
        run(["unsquashfs", "-quiet", "-no-progress", "-force", "-dest", root, file, *paths])
    return root


def list_packages(root: Path) -> set[str]:
    return {x["Package"] for x in parse_paragraphs((root / "var/lib/dpkg/status").read_text())}


def test_a_node_can_have_both_ceph_and_zfs(out: Path, scratch: Path) -> None:
    images = ("live/10-node", "layers/ceph", "layers/zfs", "layers/zfs-ceph")
    root = unpack(out, scratch / "both", images)
    node, ceph, zfs = (
        list_packages(unpack(out, scratch / Path(x).name, [x], "var/lib/dpkg/status"))
        for x in images[:3]
    )
    assert list_packages(root) == ceph | zfs and "slipway-ceph" in ceph - node - zfs
    assert run(["chroot", root, "dpkg", "--audit"]).stdout == ""
    assert run(["chroot", root, "id", "--user", "ceph"]).stdout == "64045\n"
    libraries = run(["chroot", root, "ldconfig", "--print-cache"]).stdout
    assert "libcephfs.so" in libraries and "libzfs.so" in libraries
    for program in ("ceph-mon", "ceph-mgr", "ceph-osd", "ceph-bluestore-tool", "rbd"):
        assert "not found" not in run(["chroot", root, "ldd", f"/usr/bin/{program}"]).stdout
    run(["chroot", root, "python3", "-c", "import ceph_argparse, cephfs, rados, rbd"])


def test_the_ceph_layer_starts_no_service(out: Path, scratch: Path) -> None:
    root = unpack(out, scratch / "root", ["layers/ceph"], "etc")
    enabled = [path.name for path in root.glob("etc/systemd/system/*.wants/*")]
    assert enabled and all(name.endswith(".target") for name in enabled)


def test_the_release_can_upgrade_ceph(out: Path, scratch: Path) -> None:
    root = unpack(out, scratch / "root", ["layers/zfs-ceph"], "var/lib/dpkg/status")
    offered = {path.name.partition("_")[0] for path in rebuild.find_release(out).glob("pool/*")}
    assert list_packages(root) <= offered


def test_lintian_finds_no_error_in_the_packages(out: Path) -> None:
    pool = rebuild.find_release(out) / "pool"
    packages = [*out.glob("slipway-admin_*"), *pool.glob("slipway_*"), *pool.glob("slipway-node_*")]
    assert len(packages) == 3
    options = ("--allow-root", "--fail-on", "error", "--display-level", "error")
    said = run(["lintian", *options, *packages], check=False)
    assert said.status == 0, said.stdout + said.stderr


def test_the_manual_has_the_notices_of_its_theme(out: Path) -> None:
    image, notices = out / "netboot/live/10-node.squashfs", MANUAL_DIR / "_static/copyright"
    assert "the Sphinx team" in run(["unsquashfs", "-cat", image, notices]).stdout


def test_why_big_names_the_kernel(built_iso: Path, out: Path) -> None:
    report = why_big.format_report(built_iso, out / "netboot")
    assert "MB  live/10-node.squashfs\n" in report and "MB  linux-image-" in report


def test_the_bill_of_materials_is_valid_and_complete(out: Path) -> None:
    text = (out / BOM_NAME).read_text()
    assert JsonStrictValidator(SchemaVersion.V1_6).validate_str(text) is None
    components = json.loads(text)["components"]
    listed = {(each["name"], each["version"]) for each in components}
    for image in ("live/10-node", "live/20-installer", *LAYERS):
        status = ["unsquashfs", "-cat", out / f"netboot/{image}.squashfs", "var/lib/dpkg/status"]
        installed = parse_paragraphs(run(status).stdout)
        assert {(each["Package"], each["Version"]) for each in installed} <= listed
    licenses = {x["name"]: [y["license"]["name"] for y in x["licenses"]] for x in components}
    assert "GPL-3+" in licenses["bash"] and "gcc" not in licenses
    assert any("CDDL" in name for x in licenses if "slipway-zfs-" in x for name in licenses[x])


@pytest.mark.parametrize("image", ["live/20-installer", *LAYERS])
def test_a_layer_has_no_attributes_of_overlayfs(out: Path, image: str, scratch: Path) -> None:
    """They differ in every build, and the quick steps alone would not show that."""
    run(
        [
            "unsquashfs",
            "-quiet",
            "-dest",
            scratch / "root",
            out / f"netboot/{image}.squashfs",
            "etc",
        ]
    )
    listed = run(["getfattr", "--recursive", "--no-dereference", "--match=-", scratch / "root"])
    assert "trusted.overlay" not in listed.stdout


def test_the_quick_steps_are_reproducible(out: Path, scratch: Path) -> None:
    again = rebuild.build_again(out, scratch, SLOW_STEPS)
    assert not rebuild.describe_differences(out, again, rebuild.find_release(out).name)


@pytest.mark.matrix
def test_the_whole_build_is_reproducible(out: Path, scratch: Path) -> None:
    again = rebuild.build_again(out, scratch, ())
    assert not rebuild.describe_differences(out, again, rebuild.find_release(out).name)
