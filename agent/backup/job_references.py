"""Checks the names in backup jobs, and whether their targets can apply their retention."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from agent.backup import local_guests
from agent.backup.folders import resolve_backup_target
from agent.backup.job_model import BackupJob, BackupJobs
from agent.backup.repository.section import SECTION as REPOSITORIES
from agent.cluster.names import local_node_name
from agent.configuration.model import SectionReader
from agent.configuration.store import list_member_names
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.progress import warn
from agent.storage.management.section import SECTION as STORAGES


def check_job_references(old: BackupJobs, new: BackupJobs, read: SectionReader) -> Iterator[str]:
    """Yield a sentence for each new or changed job whose target cannot hold its backups.

    A guest, a member or a directory may be added later, and a target may be down for a while, so
    those are warnings.
    """
    for name, job in new.items():
        if job == old.get(name):
            continue
        # A guest's rename or deletion must not fail because the target has changed since.
        is_same = name in old and job == old[name].model_copy(update={"guests": job.guests})
        if not is_same and (reason := _find_target_problem(name, job, read)):
            yield f"the job {name} has an invalid target: {reason}"
        for node in (each for each in job.nodes if each not in list_member_names()):
            warn(f"there is no member {node} yet, so the job {name} does not run there")
        with suppress(SlipwayError):
            known = local_guests.list_used_names() if job.guests else {}
            for guest in (each for each in job.guests if each not in known):
                warn(f"there is no guest {guest} yet, so the job {name} does not back it up")


def _find_target_problem(name: str, job: BackupJob, read: SectionReader) -> str:
    if repository := read(REPOSITORIES).get(job.to):
        if repository.read_only:
            return f"the repository {job.to} is read-only"
        if repository.append_only and job.find_keep(in_repository=True):
            return f"the repository {job.to} is append-only, so `keep` would have no effect"
        return ""
    try:
        if job.runs_on(local_node_name()):
            resolve_backup_target(job.to)
    except SlipwayError as error:
        # The same change may add the storage.
        is_configured = any(key.partition("@")[0] == job.to for key in read(STORAGES))
        is_named = not (is_configured or job.to.startswith("/"))
        if error.code is ErrorCode.INVALID or (error.code is ErrorCode.NOT_FOUND and is_named):
            return f"{error.where}: {error.message}" if error.where else error.message
        if not is_configured or error.code is ErrorCode.UNAVAILABLE:
            warn(f"the job {name} fails while its target is unavailable: {error}")
    return ""
