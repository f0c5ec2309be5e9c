"""The section [access] of the cluster's configuration."""

from __future__ import annotations

from agent.access.former_pools import record_deletions
from agent.access.model import AccessConfig
from agent.configuration import Section

SECTION = Section(
    name="access", type=AccessConfig, default=AccessConfig(), add_records=record_deletions
)
