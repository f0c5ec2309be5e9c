"""Releases: matching sets of node packages in an apt repository that the site has signed.

A release comes from a web server, or from a medium that one member shares with the others.
"""

from __future__ import annotations

import hashlib
import json
import platform
import re
import shutil
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

import requests
from pydantic import TypeAdapter, ValidationError

from agent.cluster.package_holds import PACKAGES as CLUSTER_PACKAGES
from agent.cluster.previous_release.channels import format_template_url
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.http_session import create_session
from agent.core.model import LenientModel
from agent.core.process import run
from agent.core.progress import Meter, metering
from agent.core.template import render
from agent.lifecycle.upgrade.installed import is_older, read_versions, run_after_dpkg_lock_wait
from agent.lifecycle.upgrade.member_source import FOLDER_NAME, SharedRelease, find_shared_release
from agent.node import config, stack
from agent.node.config import read_proxy
from agent.storage.ceph.node_files import RULES

INDEX, REPOSITORY = "releases.json", "repository"
SITE_KEY = Path("/usr/share/keyrings/slipway-site.asc")
SOURCES = Path("/etc/apt/sources.list.d/slipway.sources")
# Each member serves this directory to the others, which copy what they need to the second one.
SHARED = Path("/var/lib/slipway/templates", FOLDER_NAME)
COPIED = Path("/var/cache/slipway/release")
TIMEOUT = 30.0
# The field of a release's InRelease file that names the Debian release of its packages.
DEBIAN_SUITE = "Debian-Suite"
# The field that lists the roles of its stack, in JSON. It is optional.
STACK_ROLES = "Slipway-Roles"
# The metapackage of a node, and the package with the ZFS modules for nodes that use ZFS.
NODE, ZFS = "slipway-node", "slipway-zfs"
APT = (
    "apt-get",
    f"--option=Dir::Etc::SourceList={SOURCES}",
    "--option=Dir::Etc::SourceParts=-",
    "--option=APT::Get::List-Cleanup=0",
    "--option=Acquire::Retries=3",
    # system.proxy is for the Internet. Releases usually come from the site's own servers.
    "--option=Acquire::http::Proxy=DIRECT",
    "--option=Acquire::https::Proxy=DIRECT",
)
# The cluster's packages are held until the node is drained.
DIST_UPGRADE_ARGUMENTS = ("--yes", "--ignore-hold", "--allow-change-held-packages", "dist-upgrade")
ADDRESS = re.compile(r"^URIs: (\S+)$", re.MULTILINE)
REMOVED = re.compile(r"^Remv (\S+)", re.MULTILINE)
CEPH_VERSIONS = re.compile(r"^Inst ceph-mon \[(?:\d+:)?(\d+)\S* \((?:\d+:)?(\d+)", re.MULTILINE)
INSTALLED = re.compile(r"^Inst (\S+)", re.MULTILINE)
SUITE = re.compile(rf"^{DEBIAN_SUITE}: (\S+)$", re.MULTILINE)
ROLES = re.compile(rf"^{STACK_ROLES}: (.+)$", re.MULTILINE)
DISABLED = "Enabled: no\n"
UNKNOWN_KEY = re.compile("Missing key|NO_PUBKEY")
KEY_HINT = 'See "Replacing the site\'s keys" in docs/upgrade.md.'
# The errors of apt and sqv for a release or signature that is dated in the future.
FUTURE = re.compile("is not valid yet|Not live until")
# A release replaces DKMS and its dependencies with prebuilt modules.
REPLACED = re.compile(r"(zfs-dkms|dkms|linux-headers-\S+|linux-kbuild-\S+)$")


class Release(LenientModel):
    """One release in a repository's index.

    Attributes:
        name: Such as 0.5.0-3f9a1c.
        version: The Slipway version.
        date: The date of its newest package, in ISO 8601.
        build: The build number in its packages' version; 0 if the index has none.
    """

    name: str
    version: str
    date: str
    build: int = 0


@dataclass(frozen=True)
class UpgradeDryRunResult:
    """What installing a release would do on this node.

    offered, present: the versions of slipway-node in the release and on the node, or empty;
    debian: the Debian release of its packages, or empty; changed, removed: package names;
    lost_roles: the node's roles that the release's stack lacks; ceph: the major versions of
    Ceph's monitor before and after it, if the node uses Ceph and the release changes that package.
    """

    offered: str
    present: str
    debian: str
    changed: Sequence[str]
    removed: Sequence[str]
    lost_roles: Sequence[str] = ()
    ceph: Sequence[str] = ()


class NodeVersionAndKey(LenientModel):
    """What a node reports to the member that starts an upgrade.

    version: of slipway-node, or empty; key: the SHA-256 digest of the site key that it trusts.
    """

    version: str = ""
    key: str = ""


_RELEASES = TypeAdapter(dict[str, tuple[Release, ...]])


def fetch_releases(repository: str) -> tuple[Release, ...]:
    """Download the index of a repository, oldest release first. Raises SlipwayError."""
    address = f"{repository.rstrip('/')}/{INDEX}"
    try:
        with create_session(TIMEOUT, use_environment=True) as session:
            try:
                answer = session.get(address, proxies={"http": "", "https": "", "all": ""})
            except requests.ConnectionError:
                proxies = requests.utils.get_environ_proxies(address) or {"all": read_proxy()}
                if not any(proxies.values()):
                    raise
                answer = session.get(address, proxies=proxies)
        answer.raise_for_status()
        return _parse(answer.content)
    except (requests.RequestException, ValidationError) as error:
        raise SlipwayError(
            f"there are no releases: {error}",
            where=address,
            hint="--from names what ./build.sh leaves as out/repository, on a web server",
            code=ErrorCode.UNAVAILABLE,
        ) from None


def last_repository() -> str:
    """Return the URL of the last release's repository. Raises SlipwayError if there is none."""
    found = ADDRESS.search(SOURCES.read_text()) if SOURCES.exists() else None
    if found is None or not found[1].startswith("http"):
        raise SlipwayError(
            "no release repository has been configured",
            hint="--from https://…/repository, or an ISO or a drive with one",
            code=ErrorCode.NOT_FOUND,
        )
    return found[1].rstrip("/").rpartition("/")[0]


def select_release(releases: Sequence[Release], name: str | None) -> Release:
    """Return the release with this name, or the newest one. Raises SlipwayError."""
    if not releases:
        raise SlipwayError(
            "the repository has no release", hint="./build.sh makes one", code=ErrorCode.NOT_FOUND
        )
    known = {each.name: each for each in releases}
    if name is None:
        return releases[-1]
    if name not in known:
        raise SlipwayError(
            f"there is no release {name}",
            hint=f"there are: {', '.join(known)}",
            code=ErrorCode.NOT_FOUND,
        )
    return known[name]


@contextmanager
def mount_medium(place: Path) -> Iterator[Path]:
    """Mount an ISO or drive, or use a directory, and yield its repository. Raises SlipwayError."""
    if place.is_dir():
        yield place
        return
    with TemporaryDirectory(prefix="slipway-medium-", dir="/run") as folder:
        run(["mount", "-o", "ro", place, folder])
        try:
            yield Path(folder, REPOSITORY)
        finally:
            run(["umount", folder])


def read_medium_releases(repository: Path) -> tuple[Release, ...]:
    """Read the releases of a medium. Raises SlipwayError."""
    try:
        return _parse((repository / INDEX).read_bytes())
    except (OSError, ValidationError):
        raise SlipwayError(
            "there is no release on it",
            where=str(repository),
            hint="Slipway's ISO has one",
            code=ErrorCode.NOT_FOUND,
            field="source",
        ) from None


def share_release(release: Path, address: str) -> str:
    """Copy a release from a medium to the directory that members download from; return its URL.

    `address` is this node's IP address, or empty on a standalone node. Raises OSError.
    """
    shutil.rmtree(SHARED, ignore_errors=True)
    new = SHARED / f"{release.name}.new"
    total = _measure_bytes(release)
    try:
        with metering(Meter(f"copying {release.name}", lambda: (_measure_bytes(new), total))):
            shutil.copytree(release, new)
        new.rename(SHARED / release.name)
    finally:
        shutil.rmtree(new, ignore_errors=True)
    path = f"{FOLDER_NAME}/{release.name}"
    return format_template_url(address, path) if address else f"/{path}"


def _measure_bytes(folder: Path) -> int:
    return sum(path.stat().st_size for path in folder.rglob("*") if path.is_file())


def read_node_version_and_key() -> NodeVersionAndKey:
    """Describe this node."""
    key = hashlib.sha256(SITE_KEY.read_bytes()).hexdigest() if SITE_KEY.exists() else ""
    return NodeVersionAndKey(version=read_versions(NODE).get(NODE, ""), key=key)


def simulate(name: str, source: str, *, zfs: bool) -> UpgradeDryRunResult:
    """Find out what a release would do, and change nothing. Raises SlipwayError."""
    with TemporaryDirectory() as folder:
        sources, lists = Path(folder, SOURCES.name), Path(folder, "lists")
        if shared := _find_on_other_member(name, source):
            source = shared.copy_index(Path(folder, "release"))
        sources.write_text(_sources(name, source))
        lists.mkdir()
        # apt fetches as another user.
        Path(folder).chmod(0o755)
        own = (f"Dir::Etc::SourceList={sources}", f"Dir::State::Lists={lists}")
        options = [f"--option={each}" for each in (*own, f"Dir::Cache={folder}")]
        _update([*APT, *options])
        offered = _read_offered(options)
        if zfs:
            _require_zfs(name, options)
        output = run([*APT, *options, *DIST_UPGRADE_ARGUMENTS, "--simulate", *_wanted(zfs)]).stdout
        signed = "".join(path.read_text() for path in lists.glob("*InRelease"))
    return UpgradeDryRunResult(
        offered=offered,
        present=read_node_version_and_key().version,
        debian="".join(SUITE.findall(signed)),
        changed=INSTALLED.findall(output),
        removed=_list_lost_packages(output),
        lost_roles=_list_lost_roles(signed),
        ceph=found.groups() if (found := CEPH_VERSIONS.search(output)) and RULES.exists() else (),
    )


def _list_lost_roles(signed: str) -> list[str]:
    offered, installed = ROLES.search(signed), stack.load_installed()
    if not (offered and installed):
        return []
    return [role.name for role in installed.roles if role.name not in json.loads(offered[1])]


def _list_lost_packages(simulated: str) -> list[str]:
    if config.is_adopted():
        # The host may need any of its packages to boot, or for its uplink.
        return REMOVED.findall(simulated)
    # Automatically installed packages are not listed: any package that needs them is removed too.
    gone = parse_removed_packages(simulated)
    automatic = run(["apt-mark", "showauto", *gone]).stdout.split() if gone else []
    return [name for name in gone if name not in automatic]


def refuse_unsupported(release: UpgradeDryRunResult, own: str) -> None:
    """Raise SlipwayError for a release that this node cannot install, whatever is accepted."""
    debian = platform.freedesktop_os_release().get("VERSION_CODENAME", "")
    if release.debian not in ("", debian):
        raise SlipwayError(
            f"the release is built on Debian {release.debian}, and {own} runs {debian}",
            hint="This version of Slipway cannot upgrade a node to another Debian release.",
            code=ErrorCode.INVALID,
        )
    if len(set(release.ceph)) > 1:
        raise SlipwayError(
            f"the release has Ceph {release.ceph[1]}, and {own} runs Ceph {release.ceph[0]}",
            hint="Ceph must upgrade all monitors before any OSD, and cannot be rolled back. This "
            "version of Slipway upgrades whole nodes; see docs/ceph.md.",
            code=ErrorCode.INVALID,
        )
    if is_older(release.offered, release.present):
        raise SlipwayError(
            f"the release ({release.offered}) is older than what {own} has ({release.present})",
            hint=f"To undo the last upgrade, run: slipway upgrade rollback {own}",
            code=ErrorCode.INVALID,
        )


def list_held() -> set[str]:
    """Return the packages that the administrator holds. Slipway's own holds end with the drain."""
    return set(run(["apt-mark", "showhold"]).stdout.split()) - set(CLUSTER_PACKAGES)


def download_release(name: str, source: str, *, zfs: bool) -> None:
    """Download all packages of a release without installing them. Raises SlipwayError."""
    if shared := _find_on_other_member(name, source):
        source = shared.copy_index(COPIED / name)
    write_atomically(SOURCES, _sources(name, source), mode=0o644)
    upgrade = [*_update(APT), *DIST_UPGRADE_ARGUMENTS, "--download-only", *_wanted(zfs)]
    if shared:
        shared.copy_packages(run([*upgrade, "--print-uris"]).stdout, COPIED / name)
    try:
        run_after_dpkg_lock_wait(upgrade)
    except CommandFailed:
        # The next attempt must not resume from a damaged package.
        shutil.rmtree(COPIED, ignore_errors=True)
        raise


def _find_on_other_member(name: str, source: str) -> SharedRelease | None:
    return None if _is_own(name, source) else find_shared_release(name, source)


def _is_own(name: str, source: str) -> bool:
    return source.endswith(f"/{FOLDER_NAME}/{name}") and (SHARED / name).exists()


def disable_release_apt_source() -> None:
    """Keep `apt update` from failing once the release has left its server. Raises OSError."""
    shutil.rmtree(COPIED, ignore_errors=True)
    if SOURCES.exists() and DISABLED not in (text := SOURCES.read_text()):
        write_atomically(SOURCES, text + DISABLED, mode=0o644)


def _update(apt: Sequence[str]) -> Sequence[str]:
    """Read the release's index directly, or else through apt's proxy. Returns apt's command."""
    try:
        _read_index(apt)
    except CommandFailed:
        if not re.search(r'(?im)^Acquire::https?::Proxy "[^"]', run(["apt-config", "dump"]).stdout):
            raise
        apt = [word for word in apt if not word.endswith("::Proxy=DIRECT")]
        _read_index(apt)
    return apt


def _read_index(apt: Sequence[str]) -> None:
    try:
        run_after_dpkg_lock_wait([*apt, "update", "--error-on=any"])
    except CommandFailed as error:
        if UNKNOWN_KEY.search(error.output):
            raise SlipwayError(
                "the release is signed with a key that this node does not trust",
                hint=f"It was built by another site, or with new keys. {KEY_HINT}",
            ) from error
        if not FUTURE.search(error.output):
            raise
        raise SlipwayError(
            "the release is from the future, by this node's clock",
            hint="set the clock that is wrong, here or on the computer that built it",
        ) from error


def _require_zfs(name: str, options: Sequence[str]) -> None:
    """Refuse a release without OpenZFS. apt would install its kernel, and keep the old modules."""
    available = run(["apt-cache", *APT[1:], *options, "dumpavail"]).stdout
    if not re.search(rf"^(?:Package|Provides): {ZFS}$", available, re.MULTILINE):
        raise SlipwayError(
            f"the release {name} was built without ZFS, which this node uses",
            hint="Build it again without --without-zfs.",
        )


def _read_offered(options: Sequence[str] = ()) -> str:
    """Return the version of slipway-node in the release that apt has read."""
    rows = run(["apt-cache", *APT[1:], *options, "madison", NODE]).stdout.split("|")
    return rows[1].strip() if len(rows) > 1 else ""


def _sources(name: str, source: str) -> str:
    address = f"file:{SHARED / name}" if _is_own(name, source) else source
    return render("agent/upgrade/slipway.sources", release=name, address=address, key=SITE_KEY)


def install_release(*, zfs: bool) -> None:
    """Install and verify the downloaded release. It is idempotent. Raises SlipwayError."""
    run_after_dpkg_lock_wait(["dpkg", "--configure", "--pending"])
    run_after_dpkg_lock_wait([*APT, "--yes", "dist-upgrade", *_wanted(zfs)])
    verify_release_installed(zfs=zfs)


def verify_release_installed(*, zfs: bool) -> None:
    """Raise SlipwayError unless the node has the release that `download_release` has fetched.

    A package of Debian may be newer than the release's, after a security update.
    """
    offered, present = _read_offered(), read_node_version_and_key().version
    if offered != present:
        raise SlipwayError(f"{NODE} is {present or 'missing'} after the upgrade to {offered}")
    output = run([*APT, *DIST_UPGRADE_ARGUMENTS, "--simulate", *_wanted(zfs)]).stdout
    # What a held package depends on stays behind with it.
    held = list_held()
    if (left := set(INSTALLED.findall(output))) and not left & held:
        raise SlipwayError(f"apt has not installed these packages: {', '.join(sorted(left))}")


def parse_removed_packages(simulated: str) -> list[str]:
    """Parse from apt's simulation the packages that it would remove without a replacement."""
    return [name for name in REMOVED.findall(simulated) if not REPLACED.match(name)]


def has_zfs() -> bool:
    """Whether the node takes OpenZFS from releases. An adopted node keeps Debian's."""
    return bool(read_versions(ZFS if config.is_adopted() else "zfsutils-linux"))


def _wanted(zfs: bool) -> tuple[str, ...]:
    return (NODE, ZFS) if zfs else (NODE,)


def _parse(text: bytes) -> tuple[Release, ...]:
    return _RELEASES.validate_json(text)["releases"]
