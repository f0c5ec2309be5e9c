"""A release, from the build that makes it to the node that installs it: by the real apt."""

from __future__ import annotations

import fcntl
import json
import os
import shutil
import socket
import time
from collections.abc import Iterator
from functools import partial
from pathlib import Path

import pytest

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import run
from agent.lifecycle.upgrade import checks
from agent.lifecycle.upgrade import installed as packages
from agent.lifecycle.upgrade import query, releases
from agent.node import stack
from image.core.site_keys import SiteKeys
from image.core.stack_source import find_stack_file, read_stack_source
from image.packaging.metapackage import Metapackage, build_metapackage
from image.packaging.repository import build_release, publish_release
from tests.lab.web_server import served
from tests.places import TOP
from tests.unit.agent.own_node import mount, own_folders


@pytest.fixture(scope="module")
def keys(tmp_path_factory: pytest.TempPathFactory) -> SiteKeys:
    made = SiteKeys(tmp_path_factory.mktemp("keys"))
    made.make()
    return made


@pytest.fixture
def node(tmp_path: Path, keys: SiteKeys, monkeypatch: pytest.MonkeyPatch) -> Iterator[Path]:
    """A node that trusts the site; gives a folder for a repository."""
    repository = tmp_path / "repository"
    repository.mkdir()
    memory = tmp_path / "memory"
    memory.mkdir()
    with own_folders(memory):
        # With a lock that other tests want too.
        mount("tmpfs", "/var/cache/apt", "tmpfs")
        # No package here has questions, and Perl would be started to see that.
        Path("/etc/apt/apt.conf.d/70debconf").unlink()
        key = Path("/etc/apt/site.asc")
        key.write_text(keys.packages.read_text())
        monkeypatch.setattr(releases, "SITE_KEY", key)
        yield repository


def publish(
    repository: Path,
    keys: SiteKeys,
    name: str,
    *depends: str,
    date: int = 1_700_000_000,
    debian: str = "",
    roles: tuple[str, ...] = (),
) -> Path:
    """A release whose slipway-node needs these packages."""
    made = repository.parent / f"made-{name}-{len(depends)}"
    about = Metapackage(releases.NODE, name, "all of it")
    deb = build_metapackage(about, depends or ("libc6",), TOP, made)
    os.utime(deb, (date + len(depends),) * 2)
    build_release(name, [deb], keys, made, debian, roles=roles)
    publish_release(made, repository)
    return repository / name


def installed() -> str:
    return run(["dpkg-query", "--show", "--showformat=${Version}", releases.NODE]).stdout


@pytest.mark.lab
def test_a_node_installs_what_its_site_has_signed(node: Path, keys: SiteKeys) -> None:
    release = publish(node, keys, "1.0")
    assert [each.name for each in releases.read_medium_releases(node)] == ["1.0"]
    releases.download_release("1.0", f"file:{release}", zfs=False)
    releases.install_release(zfs=False)
    assert installed() == "1.0"


@pytest.mark.lab
def test_a_repository_may_go_away_in_the_middle(node: Path, keys: SiteKeys) -> None:
    publish(node, keys, "1.0")
    with served(node, "127.0.0.1") as address:
        releases.download_release("1.0", f"{address}/1.0", zfs=False)
    releases.install_release(zfs=False)
    assert installed() == "1.0"


def test_a_clock_that_is_behind_is_named(node: Path, keys: SiteKeys) -> None:
    release = publish(node, keys, "1.0", date=int(time.time()) + 86400)
    with pytest.raises(SlipwayError, match="from the future, by this node's clock"):
        releases.download_release("1.0", f"file:{release}", zfs=False)


def test_a_release_that_somebody_has_changed_is_refused(node: Path, keys: SiteKeys) -> None:
    release = publish(node, keys, "1.0")
    signed = release / "dists/1.0/InRelease"
    signed.write_text(signed.read_text().replace("Origin: Slipway", "Origin: Elsewhere"))
    with pytest.raises(CommandFailed, match="(?i)signature|signed"):
        releases.download_release("1.0", f"file:{release}", zfs=False)


def test_a_published_release_never_changes(node: Path, keys: SiteKeys) -> None:
    release = publish(node, keys, "1.0")
    before = (release / "dists/1.0/InRelease").read_text()
    with pytest.raises(SlipwayError, match="published with other packages"):
        publish(node, keys, "1.0", "libc6", "dpkg")
    assert (release / "dists/1.0/InRelease").read_text() == before
    publish(node, keys, "1.1", "libc6", "dpkg")
    found = releases.read_medium_releases(node)
    assert [each.name for each in found] == ["1.0", "1.1"]
    assert releases.select_release(found, None).name == "1.1"
    with pytest.raises(SlipwayError, match="no release 2"):
        releases.select_release(found, "2")


def test_a_medium_is_shared_with_the_others(node: Path, keys: SiteKeys) -> None:
    release = publish(node, keys, "1.0")
    assert releases.share_release(release, "192.0.2.1") == "http://192.0.2.1:2227/.releases/1.0"
    about = json.loads((releases.SHARED / "1.0/release.json").read_text())
    assert about["name"] == "1.0"
    # Who has it does not ask itself over the network.
    releases.download_release("1.0", "http://192.0.2.1:2227/.releases/1.0", zfs=False)


@pytest.mark.lab
def test_a_release_without_zfs_ranks_lower_and_is_refused_by_a_node_with_it(node, keys):
    small = publish(node, keys, "1.0")
    made = node.parent / "full"
    names = (releases.NODE, releases.ZFS)
    debs = [build_metapackage(Metapackage(x, "1.0", "a"), ["libc6"], TOP, made) for x in names]
    for deb in debs:
        os.utime(deb, (1_600_000_000,) * 2)
    build_release("0.9", debs, keys, made)
    full = publish_release(made, node)
    assert [each.name for each in releases.read_medium_releases(node)] == ["1.0", "0.9"]
    run(["dpkg", "--install", debs[1]])
    assert releases.simulate("0.9", f"file:{full}", zfs=True).offered == "1.0"
    with pytest.raises(SlipwayError, match="built without ZFS"):
        releases.simulate("1.0", f"file:{small}", zfs=True)


def test_what_a_node_needs_is_not_removed() -> None:
    """Said by apt 3.0.4."""
    said = "Remv zfs-dkms [2.3.9-0+deb13u1]\nRemv dkms [3.2.1-1]\nInst slipway-zfs (1 now [all])\n"
    assert releases.parse_removed_packages(said) == []
    assert releases.parse_removed_packages(f"{said}Remv pacemaker [3.0.0-2]\n") == ["pacemaker"]


@pytest.mark.lab
def test_what_is_held_is_fetched_and_what_would_go_is_named(node: Path, keys: SiteKeys) -> None:
    releases.download_release("1.0", f"file:{publish(node, keys, '1.0')}", zfs=False)
    releases.install_release(zfs=False)
    about = Metapackage("from-elsewhere", "1", "needs the old release")
    run(["dpkg", "--install", build_metapackage(about, (f"{releases.NODE} (= 1.0)",), TOP, node)])
    run(["apt-mark", "hold", releases.NODE])
    newer, before = f"file:{publish(node, keys, '1.1')}", releases.SOURCES.read_text()
    assert list(releases.simulate("1.1", newer, zfs=False).removed) == ["from-elsewhere"]
    assert releases.SOURCES.read_text() == before
    releases.download_release("1.1", newer, zfs=False)
    # As libc6-dev came for DKMS, on nodes of 0.1.0.
    run(["apt-mark", "auto", "from-elsewhere"])
    assert list(releases.simulate("1.1", newer, zfs=False).removed) == []


def upgrade(release: Path) -> None:
    releases.download_release(release.name, f"file:{release}", zfs=False)
    releases.install_release(zfs=False)


def check(release: Path, **options: bool) -> list[str]:
    found = query.run_release_checks("node1", release.name, f"file:{release}", **options)
    return [each.what for each in found]


@pytest.mark.lab
def test_only_a_newer_release_is_installed(node: Path, keys: SiteKeys) -> None:
    newer = publish(node, keys, "1.0+20")
    older = publish(node, keys, "1.0+9", date=1_700_000_100)
    assert releases.select_release(releases.read_medium_releases(node), None).name == newer.name
    assert check(newer) == []
    upgrade(newer)
    assert check(newer) == ["the release (1.0+20) is already installed"]
    assert check(newer, repeat=True) == []
    with pytest.raises(SlipwayError, match=r"\(1.0\+9\) is older than what node1 has"):
        check(older, repeat=True)
    with pytest.raises(SlipwayError, match=r"is 1.0\+20 after the upgrade to 1.0\+9"):
        upgrade(older)
    run(["apt-mark", "hold", releases.NODE])
    assert "apt holds slipway-node" in check(publish(node, keys, "1.1"))[0]


def test_another_debian_release_is_refused(node: Path, keys: SiteKeys) -> None:
    with pytest.raises(SlipwayError, match="built on Debian forky, and node1 runs trixie"):
        check(publish(node, keys, "1.0", debian="forky"))


@pytest.mark.lab
def test_another_major_version_of_ceph_is_refused_by_a_node_that_uses_it(node, keys):
    made = node.parent / "made"
    about = (Metapackage(releases.NODE, "1.0", "a"), Metapackage("ceph-mon", "2:19.2.6-1", "a"))
    debs = [build_metapackage(each, ["libc6"], TOP, made) for each in about]
    build_release("1.0", debs, keys, made)
    release = publish_release(made, node)
    assert check(release) == []
    releases.RULES.parent.mkdir(parents=True, exist_ok=True)
    releases.RULES.touch()
    with pytest.raises(SlipwayError, match="has Ceph 19, and node1 runs Ceph 18"):
        check(release)


def test_a_stack_that_lacks_a_role_fails_the_check(node: Path, keys: SiteKeys, monkeypatch) -> None:
    own = read_stack_source(find_stack_file("storage")).stack
    monkeypatch.setattr(stack, "load_installed", lambda: own)
    release = publish(node, keys, "1.0", roles=("base", "web", "sign-in", "smb", "our own"))
    assert check(release) == ["node1: the release's stack lacks the roles nfs, iscsi"]


def test_the_site_key_is_replaced_as_the_manual_says(node: Path, tmp_path: Path) -> None:
    new = SiteKeys(tmp_path / "new")
    new.folder.mkdir()
    assert new.make() == [new.certificate, new.packages] and new.make() == []
    release, other = publish(node, new, "1.0"), releases.read_node_version_and_key()
    with pytest.raises(SlipwayError, match="(?s)does not trust.*Replacing the site's keys"):
        check(release)
    shutil.copy(new.packages, releases.SITE_KEY)
    assert check(release) == []
    nodes = {
        "node1": releases.read_node_version_and_key(),
        "node2": other,
        "off": releases.NodeVersionAndKey(),
    }
    assert [each.node for each in checks.check_release_key_trusted("node1", nodes)] == ["node2"]


def test_a_release_bypasses_the_proxy_and_a_stale_copy_and_may_leave_its_server(
    node: Path, keys: SiteKeys, monkeypatch: pytest.MonkeyPatch
) -> None:
    publish(node, keys, "1.0")
    (releases.SHARED / "1.0").mkdir(parents=True)
    (node.parent / "proxy").mkdir()
    with served(node, "127.0.0.1") as address, served(node.parent / "proxy", "127.0.0.1") as proxy:
        Path("/etc/apt/apt.conf.d/90slipway-proxy").write_text(f'Acquire::http::Proxy "{proxy}";')
        monkeypatch.setenv("http_proxy", proxy)
        assert releases.fetch_releases(address)
        releases.download_release("1.0", f"{address}/1.0", zfs=False)
    releases.disable_release_apt_source()
    run([*releases.APT, "update", "--error-on=any"])
    assert releases.last_repository() == address


def test_a_release_that_only_the_proxy_reaches(node: Path, keys: SiteKeys, monkeypatch) -> None:
    publish(node, keys, "1.0")
    with socket.socket() as closed:
        closed.bind(("127.0.0.1", 0))
        address = f"http://127.0.0.1:{closed.getsockname()[1]}"
        # A file server takes the whole URL of a request to a proxy for a path.
        shutil.copytree(node, node.parent / "proxy" / address)
        with served(node.parent / "proxy", "127.0.0.1") as proxy:
            Path("/etc/apt/apt.conf.d/90proxy").write_text(f'Acquire::http::Proxy "{proxy}";')
            monkeypatch.setenv("http_proxy", proxy)
            assert releases.fetch_releases(address)
            releases.download_release("1.0", f"{address}/1.0", zfs=False)


def test_a_locked_package_database_is_waited_for(node: Path, monkeypatch) -> None:
    with open("/var/lib/dpkg/lock-frontend", "w") as lock:
        fcntl.lockf(lock, fcntl.LOCK_EX)
        monkeypatch.setattr(
            packages, "LOCK_TRIES", packages.Backoff(0, 0, 60, sleep=lambda _: lock.close())
        )
        packages.run_after_dpkg_lock_wait(["dpkg", "--configure", "--pending"])
        assert lock.closed


@pytest.mark.lab
def test_each_step_of_an_upgrade_waits_for_its_lock(
    node: Path, keys: SiteKeys, monkeypatch: pytest.MonkeyPatch
) -> None:
    """`apt-get update` and `dpkg --configure` ignore apt's lock timeout."""
    release = publish(node, keys, "1.0")
    for path, step in (
        ("/var/lib/apt/lists/lock", partial(releases.download_release, "1.0", f"file:{release}")),
        ("/var/lib/dpkg/lock-frontend", releases.install_release),
    ):
        with open(path, "w") as lock:
            fcntl.lockf(lock, fcntl.LOCK_EX)
            tries = packages.Backoff(0, 0, 60, sleep=lambda _, held=lock: held.close())
            monkeypatch.setattr(packages, "LOCK_TRIES", tries)
            step(zfs=False)
            assert lock.closed
    assert installed() == "1.0"
