"""Installs Ceph's packages on a node that was installed without the Ceph layer."""

from __future__ import annotations

from collections.abc import Sequence

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import report_output
from agent.node.stack import CEPH_PACKAGES, CEPH_UNWANTED_UNITS
from agent.upgrade import releases
from agent.upgrade.installed import pause_apt_daily_jobs, run_after_dpkg_lock_wait

INSTALL = ("--yes", "--no-remove", "--no-install-recommends", "install", *CEPH_PACKAGES)


def install_from_release(name: str, source: str) -> None:
    """Install the packages of a release, given its address for apt. Raises SlipwayError."""
    with releases.open_release(name, source) as (options, _):
        _install(
            [*releases.APT, *options],
            f"The release {name} may lack Ceph, or be older than this node's packages. Name a "
            "newer one with --from.",
        )


def install_from_debian() -> None:
    """Install the packages from this node's own APT sources. Raises SlipwayError."""
    report_output("reading Debian's package lists")
    try:
        run_after_dpkg_lock_wait(["apt-get", "update", "--error-on=any"])
    except CommandFailed as error:
        raise SlipwayError(
            f"Debian's archive is not available: {error.message}",
            hint="Install from Slipway's ISO or a release repository: slipway ceph install --from "
            "ISO|URL",
            code=ErrorCode.UNAVAILABLE,
        ) from None
    _install(["apt-get"], "Fix the cause, or name Slipway's ISO or a repository with --from.")


def _install(apt: Sequence[str], hint: str) -> None:
    report_output(f"installing {', '.join(CEPH_PACKAGES)}")
    try:
        with pause_apt_daily_jobs():
            run_after_dpkg_lock_wait(["dpkg", "--configure", "--pending"])
            run_after_dpkg_lock_wait([*apt, *INSTALL])
    except CommandFailed as error:
        raise SlipwayError(f"Ceph was not installed: {error.output}", hint=hint) from None
    run(["systemctl", "disable", "--now", *CEPH_UNWANTED_UNITS])
