"""The protocol of the node's service.

A client posts a Call to /v1/operations/NAME. The response has one Reply per line: any number with a
message, then one with the outcome. Empty lines show that the service is alive.
"""

from __future__ import annotations

from pathlib import Path
from typing import Any

from agent.core.caller import Caller
from agent.core.failure import Failure
from agent.core.model import LenientModel, Model
from agent.core.progress import Message

SOCKET = Path("/run/slipway/api.socket")
ROUTE = "/v1/operations/{name}"
# After its one Reply, the connection carries a console; see agent.guests.consoles.session.
CONSOLE_ROUTE = "/v1/console"
# After its first Reply, the client sends a file; see agent.service.uploads.
UPLOAD_ROUTE = "/v1/upload"
# After its first Reply, a member sends firmware state; see agent.ownership.firmware_transfer.
FIRMWARE_ROUTE = "/v1/firmware"
# A GET returns a file of the template store to a member; see agent.service.template_files.
TEMPLATE_ROUTE = "/v1/templates/"
# A GET returns a status report to root or a member; see agent.service.reports.
REPORT_ROUTE = "/{subject}"
MAX_CALL_BYTES = 2**20
KEEPALIVE_SECONDS = 5.0


class Call(Model):
    """The body of a request.

    Attributes:
        node: The member that must run the operation; by default, the operation chooses it.
        caller: The identity that a member forwards. It is ignored on the Unix socket.
    """

    request: dict[str, Any] = {}
    node: str = ""
    caller: Caller | None = None


class Reply(LenientModel):
    """A line of the response, with exactly one field. `task` is the ID of a started task."""

    message: Message | None = None
    result: Any = None
    task: str = ""
    error: Failure | None = None

    def encode(self) -> bytes:
        """Return the line."""
        return self.model_dump_json(include=self.model_fields_set).encode() + b"\n"
