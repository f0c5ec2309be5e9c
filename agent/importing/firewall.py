"""Fits an imported guest's firewall to this cluster."""

from __future__ import annotations

from typing import Any

from agent.configuration import read_section
from agent.importing.model import ForeignGuest, ForeignVm
from agent.importing.proxmox_firewall import translate_firewall
from agent.network.firewall.section import SECTION, can_have_exceptions
from agent.node.ovs import query as ovs


def prepare_firewall(guest: ForeignGuest) -> dict[str, Any]:
    """Return the settings with which the guest is created. Raises SlipwayError."""
    if not guest.firewall.strip():
        return {}
    cluster, is_vm = read_section(SECTION), isinstance(guest, ForeignVm)
    # A container's NICs are numbered without gaps.
    nics = {nic.name: nic.name if is_vm else f"net{n}" for n, nic in enumerate(guest.nics)}
    entry = translate_firewall(guest.firewall, guest, nics, cluster)
    if entry.enabled:
        unfiltered = tuple(nics[nic.name] for nic in guest.nics if not nic.is_filtered)
        if unfiltered and can_have_exceptions(cluster):
            entry = entry.model_copy(update={"unfiltered_nics": unfiltered})
        elif unfiltered:
            guest.warnings.append(f"The firewall also filters {', '.join(unfiltered)}.")
        if not cluster.enabled:
            guest.warnings.append(
                "Its firewall rules have no effect until you run: slipway firewall enable"
            )
        for bridge in sorted({nic.network for nic in guest.nics} & set(ovs.list_bridges())):
            guest.warnings.append(
                f"The firewall does not work on the Open vSwitch bridge {bridge}."
            )
    return {SECTION.name: entry.model_dump(mode="json", by_alias=True, exclude_defaults=True)}
