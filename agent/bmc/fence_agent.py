"""`fence_slipway`: the fence agent that Pacemaker runs. It works without the node's service."""

from __future__ import annotations

import logging
from contextlib import suppress

from agent.bmc.control import Connection
from agent.bmc.model import BmcError, LoginRejectedError
from agent.bmc.nodes import connect_to_node
from agent.bmc.section import SECTION
from agent.cluster.names import local_node_name
from agent.configuration import read_local_section
from agent.core.errors import SlipwayError

POWER_ON_ATTEMPTS, POWER_ON_SECONDS = 3, 3.0
log = logging.getLogger(__name__)


def fence(node: str, action: str) -> None:
    """Cut a node's power, and for "reboot" restore it. Raises SlipwayError unless it was off."""
    bmc = read_local_section(SECTION).get(node)
    # A node that has cut its own power could not restore it.
    if bmc is None or node == local_node_name():
        raise BmcError(f"this node cannot fence {node} through a BMC")
    is_fenced = False
    try:
        with connect_to_node(node, bmc) as connection:
            # A server that is already off stays off, because an administrator may have done that.
            was_on, is_fenced = connection.set_power(False), True
            if was_on and action == "reboot":
                _restore_power(connection)
    except SlipwayError as error:
        if not is_fenced:
            raise
        log.warning("%s is fenced, but stays off: %s", node, error)


def _restore_power(connection: Connection) -> None:
    """A BMC may ignore or refuse this right after it has cut the power."""
    for _ in range(POWER_ON_ATTEMPTS):
        with suppress(BmcError):
            connection.driver.switch(True)
        try:
            if connection.wait_for_power(True, POWER_ON_SECONDS):
                return
        except LoginRejectedError:
            raise
        except BmcError as error:
            log.info("the power state is unknown: %s", error)
    raise BmcError("the BMC does not power it on")
