"""`./build.sh clean` removes what builds have made, and nothing that lies beside it."""

from __future__ import annotations

import json
import shutil

import pytest

from agent.core.process import run
from tests.places import TOP

MINE = ("out/slipway-1-prepared.iso", "cache/letters/one", "cache/photo")
BUILT = (
    "out/slipway-1-amd64.iso",
    "out/logs/node.log",
    "out/netboot/live/vmlinuz",
    "cache/steps/a/b",
)


def test_clean_takes_only_what_was_built(tmp_path):
    shutil.copy(TOP / "build.sh", tmp_path)
    for name in (*MINE, *BUILT):
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text("content")
    (tmp_path / "out/SHA256SUMS").write_text("0  slipway-1-amd64.iso\n")
    run([tmp_path / "build.sh", "clean", "--all"], env={"SLIPWAY_CACHE": str(tmp_path / "cache")})
    left = [str(path.relative_to(tmp_path)) for path in tmp_path.rglob("*") if path.is_file()]
    assert sorted(left) == sorted(["build.sh", *MINE])


@pytest.mark.parametrize("published", [True, False])
def test_another_directory_is_cleaned_only_if_a_build_published_there(tmp_path, published):
    shutil.copy(TOP / "build.sh", tmp_path)
    out = tmp_path / "elsewhere"
    mine, built = ("logs/mine.log", "serve/mine"), ("slipway.iso", "netboot/vmlinuz")
    for name in (*mine, *built):
        (out / name).parent.mkdir(parents=True, exist_ok=True)
        (out / name).write_text("content")
    (out / "SHA256SUMS").write_text("0  slipway.iso\n")
    manifest = {"sizes_bytes" if published else "name": {}}
    (out / "manifest.json").write_text(json.dumps(manifest, indent=2))
    run([tmp_path / "build.sh", "clean"], env={"SLIPWAY_OUT": str(out)})
    left = {str(path.relative_to(out)) for path in out.rglob("*") if path.is_file()}
    assert left == ({*mine} if published else {*mine, *built, "SHA256SUMS", "manifest.json"})


@pytest.mark.parametrize(("option", "status"), [("--help", 0), ("--dry-run", 2)])
def test_help_and_unknown_options_delete_nothing(tmp_path, option, status):
    shutil.copy(TOP / "build.sh", tmp_path)
    (tmp_path / "out/logs").mkdir(parents=True)
    assert run([tmp_path / "build.sh", "clean", option], check=False).status == status
    assert (tmp_path / "out/logs").exists()
