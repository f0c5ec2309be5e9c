"""Query Debian's archive: the packages that a tree was built from, and the current ones."""

from __future__ import annotations

import re
from collections.abc import Collection, Sequence
from email.utils import parsedate_to_datetime
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.process import run
from agent.node.stack import SoftwareStack

APT_LISTS_DIR = "var/lib/apt/lists"
DATE = re.compile(r"^Date: (.+)$", re.MULTILINE)
APT_INSTALL_LINE = re.compile(r"^Inst (\S+) \((\S+) ", re.MULTILINE)


def list_stack_packages(stack: SoftwareStack) -> Sequence[str]:
    """Return the sorted names of the packages that the stack file lists for a node."""
    names = {stack.kernel}
    for role in stack.roles:
        names.update(role.packages, role.firmware)
    return sorted(names)


def read_archive_date(root: Path) -> int:
    """Return when Debian signed the newest package list of a tree, in seconds since 1970."""
    texts = (path.read_text() for path in (root / APT_LISTS_DIR).glob("*Release"))
    dates = (date for text in texts for date in DATE.findall(text))
    return max(int(parsedate_to_datetime(date).timestamp()) for date in dates)


def read_tree_versions(root: Path, apt: Path, names: Collection[str]) -> dict[str, str]:
    """Return the versions of these packages and their dependencies in a tree's package lists.

    Args:
        apt: The directory with sources.list and apt.conf.
    """
    return _select(root / APT_LISTS_DIR, apt, names)


def fetch_newest_versions(apt: Path, names: Collection[str]) -> dict[str, str]:
    """Return the versions that the archive offers now. Raises CommandFailed."""
    with TemporaryDirectory() as folder:
        # apt downloads as another user.
        Path(folder).chmod(0o755)
        run([*_make_command(Path(folder), apt), "update", "--error-on=any"])
        return _select(Path(folder), apt, names)


def _select(lists: Path, apt: Path, names: Collection[str]) -> dict[str, str]:
    # mmdebstrap adds the packages of this priority to every tree.
    install = ["--simulate", "install", "?essential", "?priority(required)", *names]
    return dict(APT_INSTALL_LINE.findall(run([*_make_command(lists, apt), *install]).stdout))


def _make_command(lists: Path, apt: Path) -> list[str]:
    options = {
        "Dir::Etc::SourceList": apt / "sources.list",
        "Dir::Etc::SourceParts": "-",
        "Dir::State::Lists": lists,
        "Dir::State::Status": "/dev/null",
        "Dir::Cache::pkgcache": "",
        "Dir::Cache::srcpkgcache": "",
    }
    settings = (f"--option={name}={value}" for name, value in options.items())
    return ["apt-get", f"--config-file={apt / 'apt.conf'}", *settings]
