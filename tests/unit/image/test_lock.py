"""Lock files and the pool of packages, with the real apt and a small archive."""

from __future__ import annotations

import argparse
import json
import shutil
from dataclasses import dataclass, replace
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.template import TEMPLATES
from image.core.debian_archive import fetch_package_lists
from image.core.lock import read_lock
from image.core.package_pool import SNAPSHOT_SETTINGS, PackagePool
from image.packaging.bill_of_materials import Contents, write_bill_of_materials
from image.pipeline import commands, locking, outdated
from image.rootfs.zfs_modules import check_kernel_is_supported

REQUESTS = {"node": ["server"], "live": ["viewer"], "source": ["game"]}
DEPENDS = {"server": "library", "viewer": "library, zfs-modules", "game": "missing"}


@dataclass
class Mirror:
    """A main archive and a security archive. `folder` also holds apt's settings for them."""

    folder: Path

    def add(self, name: str, version: str, *, security: bool = False, day: int = 1) -> Path:
        tree = self.folder / "tree"
        (tree / "DEBIAN").mkdir(parents=True, exist_ok=True)
        fields = f"Package: {name}\nVersion: {version}\nArchitecture: all\nDescription: a test\n"
        fields += "Maintainer: A <a@example.org>\n"
        fields += f"Depends: {DEPENDS[name]}\n" if name in DEPENDS else ""
        (tree / "DEBIAN/control").write_text(fields)
        pool = self.folder / ("security/pool/updates" if security else "main/pool")
        pool.mkdir(parents=True, exist_ok=True)
        deb = pool / f"{name}_{version.rpartition(':')[2]}_all.deb"
        run(["dpkg-deb", "--build", "-Znone", tree, deb])
        self.write_index(day)
        return deb

    def write_index(self, day):
        for archive in (self.folder / "main", self.folder / "security"):
            (archive / "pool").mkdir(parents=True, exist_ok=True)
            index = run(["apt-ftparchive", "packages", "pool"], cwd=archive).stdout
            (archive / "Packages").write_text(index)
            date = f"-oAPT::FTPArchive::Release::Date=Thu, {day:02} Jan 2026 00:00:00 UTC"
            text = run(["apt-ftparchive", date, "release", "."], cwd=archive).stdout
            (archive / "Release").write_text(text)

    def lock(self):
        return locking.resolve_lock(REQUESTS, self.folder)


@pytest.fixture
def mirror(tmp_path):
    made = Mirror(tmp_path / "mirror")
    for name, version in {"server": "1:1+b1", "library": "1", "viewer": "1", "game": "1"}.items():
        made.add(name, version)
    lines = (f"deb [trusted=yes] copy:{made.folder}/{x} ./\n" for x in ("main", "security"))
    (made.folder / "sources.list").write_text("".join(lines))
    (made.folder / "apt.conf").write_text('APT::Sandbox::User "root";\n')
    return made


def test_a_lock_has_each_group_with_its_dependencies_and_no_mirror(mirror, tmp_path):
    lock = mirror.lock()
    groups = {each.name: each.groups for each in lock.packages}
    assert groups == {
        "game": ["source"],
        "library": ["node"],
        "server": ["node"],
        "viewer": ["live"],
    }
    assert lock.date == 1767225600 and "mirror" not in lock.format()
    for text in (lock.format(), "\ufeff" + lock.format().replace("\n", "\r\n") + "\r\n"):
        (tmp_path / "lock").write_bytes(text.encode())
        assert locking.read_matching_lock(tmp_path / "lock", REQUESTS) == lock
    with pytest.raises(SlipwayError, match="they differ in: editor"):
        locking.read_matching_lock(tmp_path / "lock", REQUESTS | {"node": ["server", "editor"]})


def test_a_damaged_lock_is_refused(mirror, tmp_path):
    text, path = mirror.lock().format(), tmp_path / "lock"
    with pytest.raises(SlipwayError, match="cannot be read"):
        read_lock(path)
    for damaged, message in (
        ("", "no header"),
        (text.replace("Slipway-Lock: 1", "Slipway-Lock: 2"), "no header"),
        (text.rpartition("\nPackage:")[0], "incomplete"),
        (text.replace("Package: game", "Package: ../game"), "no valid Package"),
        (text.replace("pool/game", "pool/../game"), "no valid Filename"),
        (text.replace("SHA256: ", "SHA256: /"), "no valid SHA256"),
    ):
        path.write_text(damaged)
        with pytest.raises(SlipwayError, match=message):
            read_lock(path)


def test_lock_does_not_overwrite_another_file(tmp_path):
    (tmp_path / "notes").write_text("mine")
    with pytest.raises(SlipwayError, match="not overwritten"):
        commands.write_lock(argparse.Namespace(stack=None, file=tmp_path / "notes"))
    assert (tmp_path / "notes").read_text() == "mine"


def test_a_refresh_takes_effect_only_for_packages_of_the_build(mirror, tmp_path):
    def obtain(*, refresh):
        return locking.obtain_cached_lock(REQUESTS, mirror.folder, tmp_path, refresh=refresh)

    first, _ = obtain(refresh=False)
    mirror.add("editor", "2", day=8)
    assert obtain(refresh=True) == (first, [])
    mirror.add("library", "2", security=True, day=15)
    assert obtain(refresh=False) == (first, [])
    second, changed = obtain(refresh=True)
    assert changed == ["library"] and second.date > first.date
    assert second.compute_digest("node") != first.compute_digest("node")
    assert second.compute_digest("live") == first.compute_digest("live")
    assert obtain(refresh=False) == (second, [])


def test_outdated_tells_security_updates_from_others(mirror):
    lock = mirror.lock()
    assert outdated.find_updates(lock, mirror.folder, print) == []
    (mirror.folder / "main/pool/game_1_all.deb").unlink()
    mirror.add("library", "2", security=True)
    mirror.add("server", "1:0.9", security=True)
    mirror.add("viewer", "3")
    report = outdated.format_updates(outdated.find_updates(lock, mirror.folder, print))
    expected = "Security updates: 1 library 1 -> 2 Other updates: 1 viewer 1 -> 3"
    assert report.split() == expected.split()


def test_only_the_named_sources_come_from_backports(mirror, tmp_path):
    def publish(suite, version):
        archive = Mirror(tmp_path / suite)
        for name in ("server", "library", "viewer", "game"):
            archive.add(name, version)
        dists = tmp_path / f"debian/dists/{suite}"
        (dists / "main/binary-amd64").mkdir(parents=True)
        shutil.copy(archive.folder / "main/Packages", dists / "main/binary-amd64")
        text = run(["apt-ftparchive", "release", "."], cwd=dists).stdout
        manual = "NotAutomatic: yes\nButAutomaticUpgrades: yes\n" if "backports" in suite else ""
        (dists / "Release").write_text(f"Codename: {suite}\nComponents: main\n{manual}{text}")

    publish("trixie", "1")
    publish("trixie-backports", "2~bpo13+1")
    (mirror.folder / "sources.list").write_text(
        f"deb [trusted=yes] copy:{tmp_path}/debian trixie main\n"
    )
    lock = locking.resolve_lock(REQUESTS | {"backports": ["game", "library"]}, mirror.folder)
    assert [each.name for each in lock.packages if each.version != "1"] == ["game", "library"]
    assert outdated.find_updates(lock, mirror.folder, print) == []
    (tmp_path / "lock").write_text(lock.format())
    with pytest.raises(SlipwayError, match="another stack"):
        locking.read_matching_lock(tmp_path / "lock", REQUESTS)


def test_a_kernel_that_is_too_new_for_openzfs_is_named():
    meta = "Meta:          1\nVersion:       2.4.5\nLinux-Maximum: 7.3\n"
    for kernel in ("6.12.122+deb13-amd64", "7.3.8+deb13-amd64"):
        check_kernel_is_supported(meta, kernel)
    with pytest.raises(SlipwayError, match="no OpenZFS for Linux 7.10.*up to 7.3\n.*--without-zfs"):
        check_kernel_is_supported(meta, "7.10.1+deb13-amd64")


def test_outdated_shows_progress_apart_from_its_report(mirror, tmp_path, monkeypatch, capsys):
    (tmp_path / "lock").write_text(mirror.lock().format())
    (tmp_path / "apt").symlink_to(mirror.folder)
    monkeypatch.setenv("SLIPWAY_CACHE", str(tmp_path))
    commands.show_outdated(argparse.Namespace(stack=None, file=tmp_path / "lock"))
    shown = capsys.readouterr()
    assert shown.out == f"{tmp_path}/lock:\nSecurity updates: none\nOther updates: none\n"
    assert "\nGet:" in shown.err and shown.err.endswith("Comparing 4 packages\n")
    assert "\nW:" not in shown.err


def test_the_local_repository_offers_only_the_locked_versions(mirror, tmp_path):
    lock, pool = mirror.lock(), PackagePool(tmp_path / "the pool", mirror.folder)
    mirror.add("library", "2")
    with pool.serve(lock.select("node"), "trixie", print) as apt, fetch_package_lists(apt) as lists:
        assert lists.resolve(["server"]) == {"server": "1:1+b1", "library": "1"}


def test_a_security_update_is_found_after_it_has_moved(mirror, tmp_path):
    deb = mirror.add("library", "2", security=True)
    lock = mirror.lock()
    moved = deb.rename(mirror.folder / "main/pool" / deb.name)
    PackagePool(tmp_path / "pool", mirror.folder).link(lock.packages, tmp_path / "debs", print)
    assert (tmp_path / "debs" / deb.name).read_bytes() == moved.read_bytes()


def test_a_kept_release_replaces_the_mirror_and_a_changed_file_is_refused(mirror, tmp_path):
    lock, release = mirror.lock(), tmp_path / "release"
    pool = PackagePool(tmp_path / "first", mirror.folder)
    pool.link(lock.packages, release / "pool", print)
    shutil.rmtree(mirror.folder / "main")
    replace(pool, folder=tmp_path / "second", kept=release).link(
        lock.packages, tmp_path / "a", print
    )
    assert len(list((tmp_path / "a").iterdir())) == 4
    (release / "pool/game_1_all.deb").write_text("changed")
    mirror.add("game", "1").write_text("changed")
    third = replace(pool, folder=tmp_path / "third", kept=release)
    with pytest.raises(SlipwayError, match="the first is game_1_all.deb"):
        third.link(lock.packages, tmp_path / "b", print)


def test_a_damaged_file_in_the_pool_is_downloaded_again(mirror, tmp_path):
    packages = mirror.lock().select("source")
    PackagePool(tmp_path / "pool", mirror.folder).link(packages, tmp_path / "a", print)
    whole = (tmp_path / "a/game_1_all.deb").read_bytes()
    (tmp_path / "a/game_1_all.deb").write_bytes(whole[:100])
    PackagePool(tmp_path / "pool", mirror.folder).link(packages, tmp_path / "b", print)
    assert (tmp_path / "b/game_1_all.deb").read_bytes() == whole


def test_debians_kernel_is_no_candidate_on_a_node_with_zfs(mirror):
    mirror.add("linux-image-amd64", "2")
    pins = f"--option=Dir::Etc::PreferencesParts={TEMPLATES}/zfs/etc/apt/preferences.d"
    origin = mirror.folder / "main/Release"
    origin.write_text(f"Origin: Debian\n{origin.read_text()}")
    with fetch_package_lists(mirror.folder) as lists:
        assert "Candidate: 2" in lists.run("apt-cache", "policy", "linux-image-amd64")
        assert "Candidate: (none)" in lists.run("apt-cache", pins, "policy", "linux-image-amd64")


def test_a_replaced_version_comes_from_the_snapshot_of_the_locks_date(mirror, tmp_path):
    lock, archive = mirror.lock(), tmp_path / "snapshots"
    with (mirror.folder / "apt.conf").open("a") as settings:
        settings.writelines(f'{x} "copy:{archive}/@SNAPSHOTID@/";\n' for x in SNAPSHOT_SETTINGS)
    pool = PackagePool(tmp_path / "pool", mirror.folder, date=lock.date)
    (mirror.folder / "main/pool/game_1_all.deb").rename(kept := tmp_path / "game_1_all.deb")
    with pytest.raises(SlipwayError, match="E: .*/main/pool/game_1_all.deb"):
        pool.link(lock.packages, tmp_path / "debs", print)
    (archive / "20260101T000000Z/pool").mkdir(parents=True)
    shutil.copy(kept, archive / "20260101T000000Z/pool")
    pool.link(lock.packages, tmp_path / "debs", print)
    assert (tmp_path / "debs" / kept.name).read_bytes() == kept.read_bytes()


def test_the_bill_of_materials_has_what_scanners_match_advisories_by(mirror, tmp_path):
    packages = mirror.lock().select("source")
    PackagePool(tmp_path / "pool", mirror.folder).link(packages, tmp_path / "debs", print)
    contents = Contents(packages, tmp_path / "debs", tmp_path, own=())
    write_bill_of_materials(contents, 0, tmp_path / "bom")
    document = json.loads((tmp_path / "bom").read_text())
    game, system = document["components"]
    assert document["metadata"]["component"]["type"] != "operating-system"
    assert [system[x] for x in ("type", "name", "version")] == ["operating-system", "debian", "13"]
    assert game["purl"] == "pkg:deb/debian/game@1?arch=all&distro=debian-13&upstream=game%401"
    assert {"name": "aquasecurity:trivy:SrcName", "value": "game"} in game["properties"]
