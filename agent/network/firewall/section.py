"""The firewall's section of the cluster's configuration."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from pathlib import Path

from agent.configuration import Section, read_local_section
from agent.configuration.node import apply_section
from agent.core.progress import warn
from agent.network.firewall import enforcement
from agent.network.firewall.confirmation import CONFIRM_SECONDS, could_lock_out
from agent.network.firewall.enforcement import apply_firewall
from agent.network.firewall.incoming_policy import complete_policies, spell_out_policies
from agent.network.firewall.model import FirewallConfig
from agent.runtime.dispatch.operations import FIREWALL_EXCEPTIONS, have_all_members


def can_have_exceptions(config: FirewallConfig) -> bool:
    """Return whether no member can still run the previous release, which would reject them."""
    return config.has_exceptions or have_all_members(FIREWALL_EXCEPTIONS)


def _check_members(old: FirewallConfig, new: FirewallConfig) -> Iterator[str]:
    if new.has_exceptions and not can_have_exceptions(old):
        yield (
            "dhcp and unfiltered-nics can be set once all members are online and upgraded, and "
            "their week for a rollback has ended"
        )


SECTION = Section(
    name="firewall",
    type=FirewallConfig,
    default=FirewallConfig(),
    apply=apply_firewall,
    check=_check_members,
    complete=complete_policies,
    spell_out=spell_out_policies,
    table="guest",
    confirm_within=lambda old, new: CONFIRM_SECONDS if could_lock_out(old, new) else 0,
)


def reconcile_firewall() -> None:
    """Load the tables again, after writing the node's copy of the settings if that is damaged."""
    config = read_local_section(SECTION)
    if config.enabled and not enforcement.has_settings(config):
        apply_section(SECTION, force=True)
    elif enforcement.SETTINGS.exists():
        for problem in enforcement.sync_tables():
            warn(problem)


def update_firewall(changed: Collection[Path]) -> None:
    """Like `reconcile_firewall`, but do nothing if an applied change has written these files."""
    is_own = all(path.parent == enforcement.FOLDER for path in changed)
    if not (is_own and enforcement.is_in_force(read_local_section(SECTION))):
        reconcile_firewall()
