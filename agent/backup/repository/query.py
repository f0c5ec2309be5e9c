"""The repositories as users and alerts see them."""

from __future__ import annotations

import time
from contextlib import suppress
from typing import Any

from agent.backup.repository.model import LocationKind
from agent.backup.repository.restore_tests import RestoreTestResult, ResultsByGuest, read_results
from agent.backup.repository.section import SECTION
from agent.backup.repository.state import RepositoryState, find_maintenance_node, read_state
from agent.configuration import read_section
from agent.core.errors import SlipwayError
from agent.core.model import LenientModel


class ListedRepository(LenientModel):
    """A repository, without its secrets. Listing does not contact it.

    Attributes:
        settings: The fields of `Repository`.
        node: The member that maintains it; "" without quorum.
        failure: Why it is not being maintained.
        tests: The last restore test of each guest, whether scheduled or manual.
        scheduled_tests: The last test of the newest backup of each guest in `test_vms`. Only these
            raise alerts and decide when a test is due.
    """

    name: str
    kind: LocationKind
    settings: dict[str, Any]
    node: str = ""
    state: RepositoryState = RepositoryState()
    failure: str = ""
    tests: dict[str, RestoreTestResult] = {}
    scheduled_tests: dict[str, RestoreTestResult] = {}


def list_repositories() -> list[ListedRepository]:
    """Return the repositories by name, even while the cluster is down. Raises SlipwayError."""
    found = []
    for name, each in sorted(read_section(SECTION).items()):
        node, state = "", RepositoryState()
        tests: ResultsByGuest = {}
        scheduled: ResultsByGuest = {}
        with suppress(SlipwayError):
            state = read_state(name)
            tests, scheduled = read_results(name, each)
            node = find_maintenance_node(each)
        listed = ListedRepository(
            name=name,
            kind=each.kind,
            settings=each.model_dump(exclude={"password", "secret"}),
            node=node,
            state=state,
            failure=state.describe_failure(time.time()),
            tests=tests,
            scheduled_tests=scheduled,
        )
        found.append(listed)
    return found
