"""Fetches the parts of a release that this node needs from the member that shares it.

apt cannot authenticate to a member's service, so it reads a local copy. It verifies the site's
signature and the digests there, as it does for any source.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from dataclasses import dataclass
from pathlib import Path
from urllib.parse import quote, unquote, urlsplit

from agent.core.errors import SlipwayError
from agent.core.progress import Meter, metering
from agent.runtime.dispatch.member_downloads import MemberDownloader, format_store_url
from agent.runtime.dispatch.member_streams import find_member

FOLDER_NAME = ".releases"
INDEX_FILE = re.compile(r"^ [0-9a-f]{64} +([0-9]+) (\S+)$", re.MULTILINE)
# A line of `apt-get --print-uris` has a URI, a name, a size and a digest.
NEEDED_FILE = re.compile(r"^'file:([^']+)' \S+ ([0-9]+)", re.MULTILINE)


@dataclass(frozen=True)
class SharedRelease:
    """A release in a member's template store. Methods raise SlipwayError and OSError."""

    node: str
    name: str

    def copy_index(self, folder: Path) -> str:
        """Copy the signed index to a directory, and return that as a source for apt."""
        suite = f"dists/{self.name}"
        self._copy({f"{suite}/InRelease": None}, folder, resume=False)
        listed = INDEX_FILE.findall((folder / suite / "InRelease").read_text(errors="replace"))
        sizes = {f"{suite}/{path}": int(size) for size, path in listed}
        self._copy(sizes, folder, resume=False)
        return f"file:{folder}"

    def copy_packages(self, uris: str, folder: Path) -> None:
        """Copy the packages that apt has printed, and resume an earlier attempt."""
        sizes = {
            unquote(path).removeprefix(f"{folder}/"): int(size)
            for path, size in NEEDED_FILE.findall(uris)
        }

        def measure() -> tuple[int, int]:
            files = (folder / path for path in sizes)
            return sum(x.stat().st_size for x in files if x.exists()), sum(sizes.values())

        with metering(Meter(f"downloading {self.name} from {self.node}", measure)):
            self._copy(sizes, folder, resume=True)

    def _copy(self, sizes: Mapping[str, int | None], folder: Path, *, resume: bool) -> None:
        for path, size in sizes.items():
            if not (target := folder / path).resolve().is_relative_to(folder.resolve()):
                raise SlipwayError(f"the release {self.name} lists a file outside it: {path}")
            target.parent.mkdir(parents=True, exist_ok=True)
            if not resume:
                target.unlink(missing_ok=True)
            url = format_store_url(self.node, quote(f"{FOLDER_NAME}/{self.name}/{path}"))
            MemberDownloader().download(url, target, size)


def find_shared_release(name: str, source: str) -> SharedRelease | None:
    """Return the release if a plan's source is a member's store. Raises SlipwayError.

    Only the URL's host and path count. Its scheme and port are for the previous release.
    """
    url = urlsplit(source)
    member = find_member(url.hostname or "") if url.path == f"/{FOLDER_NAME}/{name}" else None
    return SharedRelease(member.name, name) if member else None
