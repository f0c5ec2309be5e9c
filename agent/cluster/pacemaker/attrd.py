"""Private node attributes, which pacemaker-attrd copies to all members but never to the CIB.

Changing one causes no scheduler run. A value belongs to a node, and disappears from all members
when that node leaves the membership.
"""

from __future__ import annotations

from xml.etree import ElementTree

from agent.cluster.pacemaker.query import run_query
from agent.core.errors import CommandFailed
from agent.core.process import run

SECONDS = 10
# The exit status of attrd_updater if no node has the attribute.
NO_SUCH_ATTRIBUTE = 78


def read_private_attribute(name: str) -> dict[str, str]:
    """Return the attribute's values by node. Raises SlipwayError."""
    argv = ["attrd_updater", "--query", "--all", "--name", name, "--output-as=xml"]
    try:
        output = run_query(*argv, seconds=SECONDS)
    except CommandFailed as error:
        if error.status == NO_SUCH_ATTRIBUTE:
            return {}
        raise
    found = ElementTree.fromstring(output).iter("attribute")
    return {each.get("host", ""): value for each in found if (value := each.get("value"))}


def write_private_attribute(name: str, node: str, value: str) -> None:
    """Set a node's value, and wait until a local query returns it. Raises SlipwayError."""
    argv = ["attrd_updater", "--private", "--wait=local", "--name", name, "--node", node]
    run([*argv, "--update", value], timeout=SECONDS)
