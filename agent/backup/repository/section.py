"""The section `backup-repositories` of the cluster's configuration."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress

from agent.backup import local_guests
from agent.backup.repository.model import Repositories, Repository
from agent.configuration import Section
from agent.core.errors import SlipwayError
from agent.core.field_types import Name
from agent.core.progress import warn


def check_repositories(old: Repositories, new: Repositories) -> Iterator[str]:
    """Yield a sentence for each reason to reject the repositories."""
    names: dict[str, str] = {}
    for name, each in sorted(new.items()):
        if each.copy_to == name:
            yield f"the repository {name} cannot be copied to itself"
        elif each.copy_to and each.copy_to not in new:
            yield f"the repository {name} is copied to {each.copy_to}, which would not exist"
        elif each.copy_to and _have_conflicting_logins(each, new[each.copy_to]):
            yield f"{name} and its copy {each.copy_to} must have the same login"
        if (first := names.setdefault(each.location, name)) != name:
            yield f"the repositories {first} and {name} have the same location"
    with suppress(SlipwayError):
        _warn_of_unknown_guests(old, new)


def _warn_of_unknown_guests(old: Repositories, new: Repositories) -> None:
    """It is no error: the guest may be created later, or belong to another cluster."""
    added = [
        (name, guest)
        for name, each in new.items()
        for guest in each.test_vms
        if name not in old or guest not in old[name].test_vms
    ]
    known = local_guests.list_used_names() if added else {}
    for name, guest in added:
        if guest not in known:
            warn(
                f"there is no guest {guest}, so its restore test fails unless the repository "
                f"{name} has a backup of that name"
            )


def _have_conflicting_logins(source: Repository, copy: Repository) -> bool:
    """A restic process has one S3 login, and SSH one for each user of a host."""
    accounts = {(x.url.hostname, x.url.username) for x in (source, copy)}
    is_shared = source.kind == "s3" or source.kind == "sftp" and len(accounts) == 1
    logins = [(x.username, x.secret, x.host_key, x.region) for x in (source, copy)]
    return source.kind == copy.kind and is_shared and logins[0] != logins[1]


SECTION = Section[Repositories](
    name="backup-repositories", type=dict[Name, Repository], default={}, check=check_repositories
)
