"""Query Debian's archive: the packages that it offers now, and their dependencies."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from email.utils import parsedate_to_datetime
from pathlib import Path
from tempfile import TemporaryDirectory
from urllib.parse import unquote

from agent.core.process import run
from agent.node.stack import SoftwareStack
from image.core.lock import format_paragraphs, parse_paragraphs
from image.core.progress import OutputListener
from image.core.stack_source import SUITE

DATE = re.compile(r"^Date: (.+)$", re.MULTILINE)
DOWNLOAD_LINE = re.compile(r"^'.+' ([^_ ]+)_([^_ ]+)_\S+\.deb ", re.MULTILINE)
# mmdebstrap installs these packages in every tree.
MINIMAL_SYSTEM = ("?essential", "?priority(required)")
# The security archive keeps its files here, and the main archive directly in pool/.
SECURITY_POOL = "pool/updates/"
# The source packages that a stack with the role `backports` takes from there.
BACKPORTED = ("firmware-nonfree", "linux", "linux-base", "linux-signed-amd64", "zfs-linux")


def list_stack_packages(stack: SoftwareStack) -> Sequence[str]:
    """Return the sorted names of the packages that the stack file lists for a node."""
    names = {stack.kernel}
    for role in stack.roles:
        names.update(role.packages, role.firmware)
    return sorted(names)


@dataclass(frozen=True)
class PackageLists:
    """The archive's package lists in `folder`. `apt` holds sources.list and apt.conf."""

    apt: Path
    folder: Path

    def read_date(self) -> int:
        """Return when Debian signed the newest of the lists, in seconds since 1970."""
        texts = (path.read_text() for path in self.folder.glob("lists/*Release"))
        dates = (date for text in texts for date in DATE.findall(text))
        return max(int(parsedate_to_datetime(date).timestamp()) for date in dates)

    def resolve(self, names: Collection[str]) -> dict[str, str]:
        """Return the version of each package in a new tree with these. Raises CommandFailed."""
        # --simulate would take ten times as long, because it also orders the installation.
        output = self.run("apt-get", "--print-uris", "--yes", "install", *MINIMAL_SYSTEM, *names)
        return {name: unquote(version) for name, version in DOWNLOAD_LINE.findall(output)}

    def describe(self, *words: str) -> list[dict[str, str]]:
        """Return the paragraphs that `apt-cache show` prints for these arguments."""
        return parse_paragraphs(self.run("apt-cache", "show", *words))

    def run(self, program: str, *words: str, hear: OutputListener | None = None) -> str:
        """Run one of apt's programs on these lists. Its output goes to `hear`, or is returned."""
        options = {
            "Dir::Etc::SourceList": self.apt / "sources.list",
            "Dir::Etc::SourceParts": self.folder / "sources",
            "Dir::Etc::Preferences": self.folder / "state/preferences",
            "Dir::State::Lists": self.folder / "lists",
            "Dir::State::Status": self.folder / "state/status",
            "Dir::State::extended_states": self.folder / "state/extended",
            "Dir::Cache::archives": self.folder / "state",
            "Dir::Cache::pkgcache": self.folder / "state/cache",
            "Dir::Cache::srcpkgcache": "",
            # AppStream's catalog would be a third of the download.
            "Acquire::IndexTargets::deb::DEP-11::DefaultEnabled": "false",
        }
        settings = (f"--option={name}={value}" for name, value in options.items())
        command = [program, f"--config-file={self.apt / 'apt.conf'}", *settings, *words]
        return run(command, on_line=hear).stdout


@contextmanager
def fetch_package_lists(
    apt: Path,
    provided: Collection[str] = (),
    hear: OutputListener | None = None,
    backported: Collection[str] = (),
) -> Iterator[PackageLists]:
    """Download the archive's current lists. Raises CommandFailed.

    Args:
        provided: The virtual packages that the build provides itself.
        hear: Receives apt's progress.
        backported: The source packages whose versions in Debian's backports are preferred.
    """
    with TemporaryDirectory() as name:
        lists = PackageLists(apt, Path(name))
        # apt downloads as another user.
        lists.folder.chmod(0o755)
        for folder in ("lists", "sources", "state"):
            (lists.folder / folder).mkdir()
        installed = {"Status": "install ok installed", "Version": "1", "Architecture": "all"}
        own = ({"Package": f"own-{x}", **installed, "Provides": x} for x in provided)
        (lists.folder / "state/status").write_text(format_paragraphs(own))
        if backported:
            _add_backports(lists, backported)
        lists.run("apt-get", "update", "--error-on=any", hear=hear)
        yield lists


def _add_backports(lists: PackageLists, sources: Collection[str]) -> None:
    """Add the main mirror's backports. apt takes no other package from them unless it must."""
    main = (lists.apt / "sources.list").read_text().splitlines()[0]
    line = main.replace(f" {SUITE} ", f" {SUITE}-backports ")
    (lists.folder / "sources/backports.list").write_text(f"{line}\n")
    pin = {
        "Package": " ".join(f"src:{name}" for name in sources),
        "Pin": f"release n={SUITE}-backports",
        "Pin-Priority": "990",
    }
    (lists.folder / "state/preferences").write_text(format_paragraphs([pin]))
