"""The API's settings and status."""

from __future__ import annotations

from pydantic import Field

from agent.core.model import LenientModel, Model


class ApiSettings(Model):
    """The table [api] of the cluster's configuration."""

    enabled: bool = Field(False, strict=True, description="Serve the REST API on all nodes.")


class ApiStatus(LenientModel):
    """Whether the API is enabled, and whether the nodes serve it.

    Attributes:
        nodes: The state of the service on each node, in systemd's words.
        errors: The reason for each node that did not respond.
    """

    enabled: bool
    nodes: dict[str, str]
    errors: dict[str, str] = {}

    @property
    def is_applied(self) -> bool:
        """Whether all nodes match the setting."""
        return not self.errors and all((x == "active") == self.enabled for x in self.nodes.values())
