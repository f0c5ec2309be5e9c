"""A guest's identity, which never changes and is never reused. Pure.

A VM's identity is its UUID. A container's is in a record of its configuration. One that an earlier
release or another tool has made is known as MAC@NAME, by its first MAC address and its name, as its
backups are. It gets a record with that identity when Slipway changes either of them.
"""

from __future__ import annotations

from contextlib import suppress

from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import DamagedRecordError
from agent.guest_model.metadata import read_record, with_record
from agent.guest_model.vm import Vm

RECORD = "identity"


class _Record(LenientModel):
    """lxc-copy copies the record, but gives the copy another name and MAC address."""

    id: str
    name: str = ""
    mac: str = ""


def read_identity(definition: Vm | ContainerConfig) -> str:
    """Return the guest's identity; empty for a container with neither a record nor a NIC."""
    if isinstance(definition, Vm):
        return definition.uuid
    with suppress(DamagedRecordError):
        if record := read_record(definition, RECORD, _Record):
            has_same_mac = record.mac and record.mac == definition.mac
            if has_same_mac or record.name == definition.get_value("lxc.uts.name"):
                return record.id
    return qualify(definition.mac, definition.get_value("lxc.uts.name"))


def qualify(owner: str, name: str) -> str:
    """Return the identity that a backup's owner and name stand for."""
    return f"{owner}@{name}" if ":" in owner and "@" not in owner else owner


def abbreviate(identity: str, name: str) -> str:
    """Return the owner as a backup under this name stores it: MAC@NAME becomes MAC."""
    return identity.removesuffix(f"@{name}")


def with_identity(config: ContainerConfig, identity: str) -> ContainerConfig:
    """Record a container's identity, after its name and its NICs have been set."""
    if identity == qualify(config.mac, config.get_value("lxc.uts.name")) == read_identity(config):
        return config
    record = _Record(id=identity, name=config.get_value("lxc.uts.name"), mac=config.mac)
    return with_record(config, RECORD, record)
