"""The section [access] of the cluster's configuration."""

from __future__ import annotations

from agent.access.model import AccessConfig
from agent.configuration import Section

SECTION = Section(name="access", type=AccessConfig, default=AccessConfig())
