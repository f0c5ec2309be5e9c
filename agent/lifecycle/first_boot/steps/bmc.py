"""The bmc step: fetches the node's BMC from the netboot server, after the node has joined."""

from __future__ import annotations

from pydantic import ValidationError

from agent.bmc.model import NodeBmc
from agent.bmc.section import SECTION
from agent.configuration import change_section, read_section
from agent.core.errors import TransientError
from agent.core.http_client import HttpError, TransientHttpError, check_status, send_request
from agent.core.http_endpoint import HttpEndpoint
from agent.lifecycle.first_boot.step import Step
from agent.lifecycle.first_boot.webhook import WebhookTarget

MAX_REPLY_BYTES = 1 << 16


class BmcStep(Step):
    """Done when the cluster's configuration has a BMC for this node."""

    name = "bmc"
    needs = ("cluster",)

    def __init__(self, node: str, hook: WebhookTarget) -> None:
        self.node = node
        self.server = HttpEndpoint(hook.bmc_url, hook.fingerprint, hook.token)

    def desired(self) -> object:
        return {"node": self.node}

    def observe(self) -> tuple[str, ...]:
        return () if self.node in read_section(SECTION) else ("the node has no BMC yet",)

    def act(self) -> None:
        if self.observe():
            own = {self.node: self._fetch()}
            change_section(SECTION, lambda x: own | x, summary=f"set the BMC of {self.node}")

    def prove(self) -> str:
        return ""

    def _fetch(self) -> NodeBmc:
        try:
            reply = send_request(self.server, "POST", MAX_REPLY_BYTES)
            check_status(reply, self.server)
            return NodeBmc.model_validate_json(reply.content)
        except (HttpError, TransientHttpError, ValidationError) as error:
            # A validation error quotes the reply.
            reason = "its reply is invalid" if isinstance(error, ValidationError) else error
            raise TransientError(
                f"the netboot server has not sent the node's BMC: {reason}",
                hint=f"start the netboot server, or see: slipway node bmc set {self.node} --help",
            ) from None
