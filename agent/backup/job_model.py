"""A backup job, which is an entry of the cluster's configuration."""

from __future__ import annotations

import re
from typing import Annotated

from pydantic import Field

from agent.backup.model import DEFAULT_RETENTION, KEEP_ALL
from agent.core.field_types import NodeName
from agent.core.model import Model

NAME_PATTERN = re.compile(r"[a-z0-9][a-z0-9-]{0,40}")
# systemd expands "%" and "$" in units, and splits words at spaces.
SAFE_TARGET_PATTERN = re.compile(r"[A-Za-z0-9_./:+-]+")
JobName = Annotated[str, Field(pattern=f"^{NAME_PATTERN.pattern}$")]


class BackupJob(Model):
    """A backup job. The keys are the options of `slipway backup job`."""

    on: str = Field(description="A systemd calendar expression, such as `daily`")
    to: str = Field(
        pattern=f"^{SAFE_TARGET_PATTERN.pattern}$",
        description="A repository, a storage, or an absolute path",
    )
    keep: int | None = Field(
        None,
        ge=1,
        le=KEEP_ALL,
        description="Number of this job's backups to keep of each guest; default: "
        f"{DEFAULT_RETENTION}, or a repository's retention",
    )
    guests: tuple[str, ...] = Field((), description="Guests to back up; default: all")
    nodes: tuple[NodeName, ...] = Field((), description="Members that run it; default: all")

    def runs_on(self, node: str) -> bool:
        """Return whether a node runs the job."""
        return node in self.nodes or not self.nodes

    def find_keep(self, *, in_repository: bool) -> int | None:
        """Return how many backups it keeps of a guest; None if the repository decides."""
        if in_repository:
            return None if self.keep == KEEP_ALL else self.keep
        return self.keep or DEFAULT_RETENTION


BackupJobs = dict[str, BackupJob]
