"""Ceph's packages, for a node that was installed without the Ceph layer.

They come from the release of the node's last upgrade, which has the same version as the other
members, or else from Debian's archive. Every release contains them, so upgrades include them.
"""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.cancellation import uninterruptible
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import report_note

METAPACKAGE = "slipway-ceph"
PACKAGES = ("ceph-common", "ceph-mgr", "ceph-mon", "ceph-osd")
# CephFS's daemon. A node that got its packages from Debian's archive may lack it.
METADATA_SERVER = "ceph-mds"
ALL_PACKAGES = (*PACKAGES, METADATA_SERVER)
# `slipway upgrade` writes this file, and disables the source when the upgrade has ended.
RELEASE_SOURCES = Path("/etc/apt/sources.list.d/slipway.sources")
DISABLED = "Enabled: no\n"
# Unattended security updates may hold dpkg's lock.
INSTALL = ("--yes", "--no-install-recommends", "--no-remove", "--option=DPkg::Lock::Timeout=900")
RELEASE_OPTIONS = (
    "Dir::Etc::SourceParts=-",
    # system.proxy is for the Internet. Releases come from the site's own servers.
    "Acquire::http::Proxy=DIRECT",
    "Acquire::https::Proxy=DIRECT",
)


def is_installed(packages: Sequence[str] = PACKAGES) -> bool:
    """Return whether Ceph's daemons and commands are installed and configured."""
    query = ["dpkg-query", "--show", "--showformat=${db:Status-Status}\n", *packages]
    return run(query, check=False).stdout.split() == ["installed"] * len(packages)


def install(packages: Sequence[str] = PACKAGES) -> None:
    """Install Ceph unless it is installed. This starts no daemon. Raises SlipwayError."""
    if is_installed(packages):
        return
    with TemporaryDirectory() as name:
        folder = Path(name)
        # apt downloads as another user.
        folder.chmod(0o755)
        apt = _download_from_release(folder / "release") or _download_from_debian(folder / "debian")
        report_note("installing Ceph")
        try:
            with uninterruptible():
                run(apt)
        except CommandFailed as error:
            raise SlipwayError(
                f"Ceph's packages could not be installed: {_summarize(error)}",
                hint="Run dpkg --configure --pending, and then repeat the command.",
            ) from error


def _download_from_release(folder: Path) -> Sequence[str]:
    """Return the command that installs the downloaded packages; empty if no release has them."""
    if not RELEASE_SOURCES.exists():
        return ()
    report_note("downloading Ceph from this node's release")
    sources = folder.with_suffix(".sources")
    sources.write_text(RELEASE_SOURCES.read_text().replace(DISABLED, ""))
    try:
        return _download(folder, (f"Dir::Etc::SourceList={sources}", *RELEASE_OPTIONS), METAPACKAGE)
    except CommandFailed as error:
        report_note(f"the release does not provide Ceph: {_summarize(error)}")
        return ()


def _download_from_debian(folder: Path) -> Sequence[str]:
    """Return the command that installs the downloaded packages. Raises SlipwayError."""
    report_note("downloading Ceph from Debian's archive")
    try:
        return _download(folder, (), *ALL_PACKAGES)
    except CommandFailed as error:
        raise SlipwayError(
            f"Ceph's packages could not be downloaded: {_summarize(error)}",
            hint="Check that this node reaches a mirror in /etc/apt/mirrors/debian.list. Without "
            'one, see "Add Ceph\'s packages to a node" in docs/upgrade.md.',
            code=ErrorCode.UNAVAILABLE,
        ) from error


def _download(folder: Path, options: Sequence[str], *packages: str) -> Sequence[str]:
    """Download packages into `folder`, and return the command that installs them.

    The package lists are private, so apt's daily jobs neither delay nor replace them.
    """
    lists = folder / "lists"
    lists.mkdir(parents=True)
    own = (f"Dir::State::Lists={lists}", f"Dir::Cache={folder}", "Acquire::Retries=3")
    apt = ["apt-get", *(f"--option={each}" for each in (*own, *options))]
    # One unreachable source need not matter, so only the download decides.
    updated = run([*apt, "update"], check=False)
    command = [*apt, *INSTALL, "install", *packages]
    try:
        run([*command, "--download-only"])
    except CommandFailed as error:
        raise CommandFailed(error.argv, error.status, updated.stderr + error.output) from None
    return command


def _summarize(error: CommandFailed) -> str:
    """Return apt's first error or failed download, which names the cause of the others."""
    lines = error.output.strip().splitlines() or [f"apt-get exited with status {error.status}"]
    return next((x[3:] for x in lines if x.startswith(("E: ", "W: Failed to fetch"))), lines[-1])
