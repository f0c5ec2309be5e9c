"""Finds the names by which a backup would miss a guest."""

from __future__ import annotations

from collections import Counter

from agent.access.references import list_existing_keys
from agent.access.scopes import ListScope
from agent.backup.section import list_own_jobs
from agent.core.caller import Role
from agent.core.errors import CommandFailed, CommandTimeout
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.ownership.keys import parse_guest_key


class NameProblems(LenientModel):
    """The names that a VM and a container share, and the unknown ones in each backup schedule."""

    shared: tuple[str, ...] = ()
    unknown: dict[str, tuple[str, ...]] = {}


@operation(
    "guest.name-problems",
    role=Role.VIEWER,
    changes=False,
    scope=ListScope(lambda _problems, _visible: NameProblems()),
)
def find_name_problems(_request: Request) -> NameProblems:
    """Return the names that stand for two guests, or in a backup schedule for none."""
    try:
        counts = Counter(parse_guest_key(key)[1] for key in list_existing_keys())
    except (CommandFailed, CommandTimeout):
        return NameProblems()
    jobs = list_own_jobs().items()
    unknown = {name: [x for x in job.guests if x not in counts] for name, job in jobs}
    return NameProblems(
        shared=sorted(name for name, count in counts.items() if count > 1),
        unknown={name: guests for name, guests in unknown.items() if guests},
    )
