"""Find the locked packages for which Debian's archive has newer versions."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.lifecycle.upgrade.installed import is_older
from agent.node.stack import BACKPORTS
from image.core.debian_archive import SECURITY_POOL, fetch_package_lists
from image.core.lock import LockedPackage, PackageLock
from image.core.progress import OutputListener
from image.pipeline.locking import COMPILER


@dataclass(frozen=True)
class Update:
    """A newer version of a package. `is_security` is set if the security archive has one."""

    name: str
    locked: str
    newest: str
    is_security: bool


def find_updates(lock: PackageLock, apt: Path, hear: OutputListener) -> list[Update]:
    """Return the updates of the packages on the ISO image. Raises CommandFailed."""
    packages = [each for each in lock.packages if each.groups != [COMPILER]]
    offered: dict[str, list[dict[str, str]]] = {}
    hear("Downloading Debian's package lists")
    backported = lock.requested.get(BACKPORTS, ())
    with fetch_package_lists(apt, hear=hear, backported=backported) as lists:
        hear(f"Comparing {len(packages)} packages")
        # apt would take the name of a dropped package as a regular expression.
        known = set(lists.run("apt-cache", "pkgnames").split())
        names = sorted(known.intersection(each.name for each in packages))
        for fields in lists.describe(*names) if names else ():
            if "~bpo" not in fields["Version"] or LockedPackage(fields).source[0] in backported:
                offered.setdefault(fields["Package"], []).append(fields)
    return [update for x in packages for update in _compare(x, offered.get(x.name, []))]


def _compare(package: LockedPackage, offered: Sequence[dict[str, str]]) -> Iterator[Update]:
    others = (each for each in offered if each["Version"] != package.version)
    # apt lists the newest version first.
    if newer := [each for each in others if is_older(package.version, each["Version"])]:
        is_security = any(each["Filename"].startswith(SECURITY_POOL) for each in newer)
        yield Update(package.name, package.version, newer[0]["Version"], is_security)


def format_updates(updates: Sequence[Update]) -> str:
    """Return the security updates and the others as two lists."""
    lines = []
    for title, is_security in (("Security updates", True), ("Other updates", False)):
        chosen = [each for each in updates if each.is_security == is_security]
        lines.append(f"{title}: {len(chosen) or 'none'}")
        lines += [f"  {each.name:<36} {each.locked} -> {each.newest}" for each in chosen]
    return "\n".join(lines)
