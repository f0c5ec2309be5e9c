"""Describes a container as the keys of `config`. Pure."""

from __future__ import annotations

from agent.api.firewall.nics import correct_flag
from agent.api.guest_config import Config, compute_digest
from agent.api.lxc import disks, nics
from agent.api.lxc.grants import format_grants
from agent.api.lxc.options import format_settings
from agent.guests.container.model import ContainerDetails


def format_config(details: ContainerDetails, vmid: int, *, current: bool = False) -> Config:
    """Return the settings of a container's next start, or with `current` those in effect."""
    settings, spellings = details.current if current else details, details.spellings
    config = format_settings(details, settings)
    for nic in settings.nics:
        text = nics.format_nic(nic, spellings.get(nic.id))
        config[nic.id] = correct_flag(
            nic.id, text, is_filtered=details.filtered, unfiltered=details.unfiltered_nics
        )
    config |= format_grants(settings, spellings, disks.index_disks(details))
    for key, disk in disks.index_disks(details).items():
        if not (current and f"disk {disk.path}" in details.pending):
            config[key] = disks.format_disk(key, disk, vmid, spellings.get(key))
    if current:
        return config | {"digest": format_config(details, vmid)["digest"]}
    return config | {"digest": compute_digest(config, details.revision)}
