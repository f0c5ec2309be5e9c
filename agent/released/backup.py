"""Released functions of agent.guests.backup."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from uuid import uuid4

from agent.guest_model.vm import Vm
from agent.guests.backup.definition import make_disk_source, make_restored_definition


def restored(xml: str, name: str, places: Mapping[str, Path]) -> str:
    """Return the definition of a restored VM with its disks at these places."""
    sources = {target: make_disk_source(place) for target, place in places.items()}
    return make_restored_definition(Vm(xml), name, str(uuid4()), sources, {})[0].xml
