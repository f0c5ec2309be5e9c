"""The options that several requests about backups declare."""

from __future__ import annotations

from agent.backup.model import DEFAULT_RETENTION
from agent.core.request_fields import Option, Restriction

TARGET_HELP = "backup target: a repository, a directory, or the name of a storage"


def count(text: str) -> int:
    """Parse a positive number. argparse names this function in its error."""
    if int(text) < 1:
        raise ValueError(text)
    return int(text)


NAMED_TARGET = Restriction("a directory as the backup target", lambda target: "/" in target)
TO = Option(TARGET_HELP, "TARGET", "to", dest="place")
FROM = Option(TARGET_HELP, "TARGET", "from", dest="place")
FROM_REPOSITORY = Option("name of the repository", "REPOSITORY", "from", dest="place")
TIME = Option("time of the backup, as `list` shows it; default: the newest", "TIME")
KIND = Option("kind of the guest, if a VM and a container have the name")
KEEP = Option(
    "delete each guest's manual backups except the newest N; default: delete none",
    "N",
    parse=count,
)
JOB_KEEP = Option(
    f"number of this job's backups to keep of each guest; default: {DEFAULT_RETENTION}, or a "
    "repository's retention",
    "N",
    parse=count,
)
