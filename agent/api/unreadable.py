"""Describes a guest that Slipway cannot fully read.

The exporter and Ansible's inventory read every guest, and give up at the first error.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TypeVar

from agent.api.guest_config import Config, compute_digest, format_metadata
from agent.api.guests import GuestRef
from agent.api.inventory import call_as_reader
from agent.core.errors import ErrorCode, SlipwayError
from agent.guest_model.lxc.query import FOREIGN
from agent.guest_model.metadata import GuestMetadata
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory.operations import GuestStateRequest, read_guest_state

T = TypeVar("T")


def read_or_substitute(read: Callable[[], T], substitute: Callable[[str], T]) -> T:
    """Return the result of `read`, or for an unreadable definition that of `substitute(reason)`.

    Other errors may pass, so they are raised: a client would take missing disks for deleted ones.
    """
    try:
        return read()
    except SlipwayError as error:
        if error.code is not ErrorCode.INVALID and not error.message.endswith(FOREIGN):
            raise
        return substitute(error.message)


def format_partial_config(guest: GuestRef, reason: str) -> Config:
    """Return the keys that the lists of guests also show. Raises SlipwayError."""
    request = GuestStateRequest(guest=NumberedGuest(guest.vmid, guest.key, guest.node))
    settings = call_as_reader(read_guest_state, request).entry.settings
    metadata = GuestMetadata(tags=settings.tags, template=settings.template)
    limits = {"cores": math.ceil(settings.cores), "memory": settings.memory_bytes >> 20}
    config: Config = {
        "name" if guest.kind == "vm" else "hostname": settings.label or guest.name,
        **format_metadata(metadata, {}),
        **{key: value for key, value in limits.items() if value},
        "description": f"These settings are incomplete: {reason}",
    }
    return config | {"digest": compute_digest(config)}
