"""The firewall's section of the cluster's configuration."""

from __future__ import annotations

from agent.configuration import Section
from agent.firewall.confirmation import CONFIRM_SECONDS, could_lock_out
from agent.firewall.enforcement import apply_firewall
from agent.firewall.model import FirewallConfig

SECTION = Section(
    name="firewall",
    type=FirewallConfig,
    default=FirewallConfig(),
    apply=apply_firewall,
    confirm_within=lambda old, new: CONFIRM_SECONDS if could_lock_out(old, new) else 0,
)
