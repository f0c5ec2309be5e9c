"""What the build leaves in out/."""

from __future__ import annotations

import json
from pathlib import Path

from agent.core.process import run
from image.packaging.bill_of_materials import list_licenses
from image.packaging.metapackage import Metapackage, build_metapackage
from image.pipeline.build import MANIFEST, is_published, publish_files
from image.rootfs.node import delete_unconfined_profiles
from tests.places import TOP
from tests.rebuild import describe_differences


def make_files(folder: Path) -> list[Path]:
    folder.mkdir()
    files = [folder / "slipway-1-amd64.iso", folder / "slipway_1_all.deb"]
    for file in files:
        file.write_text(file.name)
    return files


def test_digests_can_be_checked_by_sha256sum(tmp_path: Path) -> None:
    out = tmp_path / "out"
    out.mkdir()
    (out / "slipway-0-amd64.iso").touch()
    (out / "slipway-0-amd64-prepared.iso").write_text("with an answer")
    (out / MANIFEST).write_text(json.dumps({"sizes_bytes": {"slipway-0-amd64.iso": 0}}))
    publish_files(make_files(tmp_path / "made"), out)
    assert "slipway-1-amd64.iso: OK" in run(["sha256sum", "-c", "SHA256SUMS"], cwd=out).stdout
    assert not (out / "slipway-0-amd64.iso").exists()
    assert (out / "slipway-0-amd64-prepared.iso").read_text() == "with an answer"


def test_published_means_same_steps_and_all_files(tmp_path: Path) -> None:
    out = tmp_path / "out"
    out.mkdir()
    files = make_files(tmp_path / "made")
    assert not is_published({"iso": "1"}, files, out)
    publish_files(files, out)
    (out / MANIFEST).write_text(json.dumps({"steps": {"iso": "1"}}))
    assert is_published({"iso": "1"}, files, out)
    assert not is_published({"iso": "2"}, files, out)
    (out / "slipway_1_all.deb").unlink()
    assert not is_published({"iso": "1"}, files, out)


def test_only_profiles_that_confine_nothing_are_removed(tmp_path: Path) -> None:
    profiles = tmp_path / "etc/apparmor.d"
    (profiles / "abstractions").mkdir(parents=True)
    (profiles / "steam").write_text("profile steam /usr/bin/steam flags=(unconfined) { userns, }")
    (profiles / "chronyd").write_text("profile chronyd /usr/sbin/chronyd { }")
    delete_unconfined_profiles(tmp_path)
    assert sorted(path.name for path in profiles.iterdir()) == ["abstractions", "chronyd"]


def test_the_comparison_of_two_builds_names_the_difference(tmp_path, quick_packages):
    about = Metapackage("slipway-node", "1", "all of it")
    for name, needed in (("first", "libc6"), ("again", "libc6"), ("other", "dpkg")):
        build_metapackage(about, [needed], TOP, tmp_path / name)
    assert describe_differences(tmp_path / "first", tmp_path / "again") == ""
    report = describe_differences(tmp_path / "first", tmp_path / "other")
    assert f"These differ: {about.file}" in report and "./control" in report and "dpkg" in report


def test_licenses_come_from_fields_or_from_references():
    structured = "Format: x\n\nFiles: *\nLicense: GPL-2+ or MIT\n text\n\nLicense: MIT \n"
    assert list_licenses(structured) == ["GPL-2+ or MIT", "MIT"]
    assert list_licenses("License:\nSee /usr/share/common-licenses/LGPL-2.1.") == ["LGPL-2.1"]
