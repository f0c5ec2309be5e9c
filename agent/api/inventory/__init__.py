"""The routes that list nodes, guests and storages, and the cache from which they are served."""

from __future__ import annotations

import logging

from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.core.operation import Operation, Request, RequestT, ResultT
from agent.monitoring.inventory.operations import invalidate_inventories
from agent.runtime.dispatch import router

# The API itself, which reads for all callers at once.
READER = Caller("", Role.VIEWER)
log = logging.getLogger(__name__)


def call_as_reader(
    operation: Operation[RequestT, ResultT], request: RequestT, node: str = ""
) -> ResultT:
    """Run a query on the API's own behalf. The route must select what its caller may see."""
    with acting_as(READER):
        return router.call(operation, request, node)


def announce_change() -> None:
    """Make every node's next answer current. This waits up to two seconds for a dead node."""
    try:
        call_as_reader(invalidate_inventories, Request())
    except (SlipwayError, OSError) as error:
        log.warning("the API's lists may show a change only after some seconds: %s", error)
