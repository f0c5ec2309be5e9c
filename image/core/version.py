"""The version of Slipway's packages, which rises with each input and never depends on the clock.

apt installs a package only if its version is higher than the installed one. So the version is
Slipway's own plus a build number, the sum of three dates in seconds: of the source, of Debian's
package lists and of the site's keys. If any of them is newer, the sum is higher. The date of a
site's own stack is added to that of the source.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from pathlib import Path

from agent import __version__
from agent.core.process import run

# Everything that decides what the packages of a release contain.
SOURCES = ("CHANGELOG.md", "README.md", "agent", "config-templates", "docs", "examples", "image")


def compose_version(source_date: int, archive_date: int, keys_date: int) -> str:
    """Return the package version for inputs of these dates, in seconds since 1970."""
    return f"{__version__}+{source_date + archive_date + keys_date}"


def read_source_date(top: Path, sources: Sequence[str] = SOURCES) -> int:
    """Return the date of the last commit to the source, or of a newer uncommitted change.

    Without git's history the files' own dates count; `git archive` sets them to the commit's.
    """
    git = ["git", "--no-optional-locks", "-c", "safe.directory=*"]
    log = [*git, "log", "--max-count=1", "--format=%ct", "--", *sources]
    committed = run(log, cwd=top, check=False).stdout if (top / ".git").exists() else ""
    if not committed:
        files = (path for name in sources for path in (top / name, *(top / name).rglob("*")))
        return _find_newest(x for x in files if x.is_file() and "__pycache__" not in x.parts)
    status = [*git, "status", "--porcelain", "-z", "--no-renames", "--untracked-files", *sources]
    changed = (top / line[3:] for line in run(status, cwd=top).stdout.split("\0") if line)
    # A deleted file has left its date on the nearest directory that remains.
    present = (next(x for x in (path, *path.parents) if x.exists()) for path in changed)
    return max(int(committed), _find_newest(present))


def _find_newest(paths: Iterable[Path]) -> int:
    return max((int(path.stat().st_mtime) for path in paths), default=0)
