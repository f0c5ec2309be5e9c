"""The routes that report the version of the protocol and of Slipway."""

from __future__ import annotations

from agent import __version__
from agent.api.operations import read_slipway_version
from agent.api.parameters import NodeParameters, Parameters
from agent.api.routing import route
from agent.core.caller import Role
from agent.core.operation import Request
from agent.runtime.dispatch.router import call

# Clients choose features by the version of Proxmox VE, and assume unsupported ones from 9.1.
PROTOCOL = {"version": "9.0.0", "release": "9.0", "repoid": "00000000"}


@route("GET", "/version", Role.ANYONE)
async def read_version(_params: Parameters) -> dict[str, str]:
    """Return the version of the protocol, and in `slipway` the release of the answering node."""
    return {**PROTOCOL, "slipway": __version__}


@route("GET", "/nodes/{node}/version", Role.ANYONE)
def read_node_version(params: NodeParameters) -> dict[str, str]:
    """Return the version of the protocol, and in `slipway` the node's release."""
    return {**PROTOCOL, "slipway": call(read_slipway_version, Request(), params.node)}
