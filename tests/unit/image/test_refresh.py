"""A rebuild with newer inputs is a newer release: with the real git and the real apt."""

from __future__ import annotations

import os
import shutil
from pathlib import Path

from agent import __version__
from agent.core.process import run
from agent.core.template import TEMPLATES
from agent.upgrade.installed import is_older
from image.core import debian_archive, version
from image.core.cache import StepCache
from image.packaging import repository
from image.packaging.metapackage import Metapackage, build_metapackage
from image.pipeline import refresh
from tests.places import TOP

DAY = 86400
PACKAGE = "Package: {}\nVersion: {}\nArchitecture: all\nFilename: a.deb\nSize: 1\n{}\n"


def write_archive(folder: Path, day: int, versions: dict[str, str]) -> Path:
    """Write an archive, and return the folder with apt's settings for it."""
    needs = {"server": "Depends: library\n"}
    entries = (PACKAGE.format(name, each, needs.get(name, "")) for name, each in versions.items())
    (folder / "archive").mkdir(exist_ok=True)
    (folder / "archive/Packages").write_text("".join(entries))
    told = (f"-oAPT::FTPArchive::Release::{x}" for x in ("Origin=Debian", f"Date={day} Jan 2026"))
    text = run(["apt-ftparchive", *told, "release", "."], cwd=folder / "archive").stdout
    text = text.replace(f"{day} Jan 2026", f"Thu, {day:02} Jan 2026 00:00:00 UTC")
    (folder / "archive/Release").write_text(text)
    (folder / "sources.list").write_text(f"deb [trusted=yes] copy:{folder}/archive ./\n")
    (folder / "apt.conf").write_text('APT::Sandbox::User "root";\n')
    return folder


def build_tree(apt: Path) -> Path:
    lists = apt / "root" / debian_archive.APT_LISTS_DIR
    lists.mkdir(parents=True)
    run([*debian_archive._make_command(lists, apt), "update"])
    return apt / "root"


def test_a_refresh_takes_effect_only_for_packages_of_the_build(tmp_path: Path) -> None:
    versions, cache = {"server": "1", "library": "1", "game": "1"}, StepCache(tmp_path / "cache")
    root = build_tree(write_archive(tmp_path, 1, versions))
    assert debian_archive.read_archive_date(root) == 1767225600
    write_archive(tmp_path, 8, versions | {"game": "2"})
    assert refresh.record_changed_packages(cache, root, tmp_path, ["server"]) == []
    assert refresh.read_package_change_digest(cache) == ""
    digests = set()
    for number in ("2", "3"):
        write_archive(tmp_path, 15, versions | {"library": number})
        assert refresh.record_changed_packages(cache, root, tmp_path, ["server"]) == ["library"]
        digests.add(refresh.read_package_change_digest(cache))
    assert len(digests - {""}) == 2


def test_debians_kernel_is_no_candidate_on_a_node_with_zfs(tmp_path: Path) -> None:
    root = build_tree(write_archive(tmp_path, 1, {"linux-image-amd64": "2"}))
    options = debian_archive._make_command(root / debian_archive.APT_LISTS_DIR, tmp_path)[1:]
    pins = f"--option=Dir::Etc::PreferencesParts={TEMPLATES}/zfs/etc/apt/preferences.d"
    policy = ["policy", "linux-image-amd64"]
    assert "Candidate: 2" in run(["apt-cache", *options, *policy]).stdout
    assert "Candidate: (none)" in run(["apt-cache", *options, pins, *policy]).stdout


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
