"""A rebuild with newer inputs is a newer release: with the real git and the real dpkg."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.lifecycle.upgrade.installed import is_older
from image.core import version
from image.packaging import repository
from image.packaging.metapackage import Metapackage, build_metapackage
from tests.places import TOP

DAY = 86400


def test_each_newer_input_raises_the_version() -> None:
    first = version.compose_version(10, 20, 30)
    for newer in ((11, 20, 30), (10, 21, 30), (10, 20, 31), (10, 2000, 30)):
        assert is_older(first, version.compose_version(*newer))
    assert is_older(__version__, first) and is_older(first, f"{__version__}.1")


def test_the_date_of_the_source_is_that_of_its_last_change(tmp_path: Path) -> None:
    def commit(name: str, day: int) -> None:
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(str(day))
        git = ["git", "-c", "user.name=Test", "-c", "user.email=test@example.org"]
        run([*git, "add", name], cwd=tmp_path)
        date = {"GIT_COMMITTER_DATE": f"@{day * DAY} +0000"}
        run([*git, "commit", "--message", name], cwd=tmp_path, env=date)

    run(["git", "init", tmp_path])
    commit("agent/a.py", 20_000)
    commit("manual/a.txt", 20_001)
    assert version.read_source_date(tmp_path) == 20_000 * DAY
    (tmp_path / "agent/a.py").write_text("not committed")
    os.utime(tmp_path / "agent/a.py", (20_002 * DAY,) * 2)
    assert version.read_source_date(tmp_path) == 20_002 * DAY
    shutil.rmtree(tmp_path / ".git")
    assert version.read_source_date(tmp_path) == 20_002 * DAY


def test_a_release_is_named_by_its_packages(tmp_path: Path, quick_packages: None) -> None:
    about = Metapackage("slipway-node", "1", "all of it")
    first, again, other = (
        repository.derive_release_name([build_metapackage(about, [needed], TOP, tmp_path / folder)])
        for folder, needed in (("first", "libc6"), ("again", "libc6"), ("other", "dpkg"))
    )
    assert first == again != other
