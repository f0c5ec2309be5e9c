"""Decide whether a group's new kit lists all members, or uses join tokens."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass
from typing import Any

from agent.cluster import kit_tables
from image.serve.load_site import LoadedSite
from image.serve.site import Group

# The installers of these releases reject a kit that lists all members.
OLD_INSTALLERS = ("0.1.", "0.2.")


@dataclass(frozen=True)
class KitChoice:
    """The settings of a new kit. It lists all members unless there is a reason for join tokens."""

    reason_for_tokens: str
    ha: bool = False


JOIN_TOKENS = KitChoice("they were requested")


def choose_kit(
    loaded: LoadedSite, group: Group, settings: Mapping[str, Any], installer_version: str = ""
) -> KitChoice:
    """Choose the kit for a machine to which the site file gives these [cluster] settings."""
    if reason := _find_reason_for_tokens(loaded, group, settings, installer_version):
        # The setting `ha` stays in the first node's answer.
        return KitChoice(reason)
    return KitChoice("", asks_for_ha(settings))


def asks_for_ha(settings: Mapping[str, Any]) -> bool:
    """Return whether a [cluster] table enables HA. An answer file may quote its booleans."""
    return str(settings.get("ha")).strip().lower() == "true"


def describe_kits(loaded: LoadedSite) -> Iterator[str]:
    """Yield a sentence for each cluster of the site on the kit that the server would create."""
    for group in loaded.site.groups:
        if group.cluster:
            settings = loaded.site.answer.get("cluster", {}) | group.answer.get("cluster", {})
            reason = choose_kit(loaded, group, settings).reason_for_tokens
            yield kit_tables.describe_kit(group.cluster, group.addresses, reason)


def _find_reason_for_tokens(
    loaded: LoadedSite, group: Group, settings: Mapping[str, Any], installer_version: str
) -> str:
    if group.join_tokens:
        return "the group sets join-tokens"
    if reason := kit_tables.find_reason_for_join_tokens(group.addresses):
        return reason
    if installer_version.startswith(OLD_INSTALLERS):
        return "the netboot files are older than Slipway 0.3.0"
    if not all(isinstance(given, str) for given in group.nodes.values()):
        # Lists name the addresses on all links, so nothing is left to the single nodes.
        return ""
    if keys := sorted(set(settings) - {"ha"}):
        return f"answer.cluster.{keys[0]} is set, and nodes has no lists of addresses"
    if machine := loaded.machine_with_cluster_settings:
        return f"the machine {machine} has its own answer.cluster"
    return ""
