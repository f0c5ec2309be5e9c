"""What Slipway records about a guest inside its definition. Pure.

The definition follows its guest through migration, failover and backups, and so do these records.
A record is a JSON object: in a VM's <metadata>, or in a comment of a container's configuration.
"""

from __future__ import annotations

import json
import re
from collections.abc import Mapping
from typing import Any, TypeVar
from xml.etree.ElementTree import Element, SubElement

from pydantic import ValidationError

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.document import (
    DamagedRecordError,
    get_text,
    remove_children,
    serialize,
)
from agent.guest_model.vm import Vm

Definition = TypeVar("Definition", Vm, ContainerConfig)
RecordT = TypeVar("RecordT", bound=LenientModel)
GUEST_RECORD = "guest"


class GuestMetadata(LenientModel):
    """The settings that guests of both kinds have.

    Attributes:
        start_order: Guests with a lower number start earlier. 0 means after all of those.
        start_delay: The seconds between this guest's start and that of the next number.
        shutdown_timeout: The seconds that it has to shut down with its node; 0 for the node's.
        protected: The guest and its disks cannot be deleted.
        template: The guest is only a source of clones, and cannot start.
        backup_optional: No alert is raised if the guest is in no backup job.
    """

    tags: tuple[str, ...] = ()
    description: str = ""
    start_order: int = 0
    start_delay: int = 0
    shutdown_timeout: int = 0
    protected: bool = False
    template: bool = False
    backup_optional: bool = False

    def for_clone(self) -> GuestMetadata:
        """Return the metadata of a clone, which is an ordinary guest."""
        marks = ("protected", "template", "backup_optional")
        return self.model_copy(update=dict.fromkeys(marks, False))


def read_metadata(definition: Vm | ContainerConfig) -> GuestMetadata:
    """Return a guest's metadata. Raises SlipwayError if the record is damaged."""
    metadata = read_record(definition, GUEST_RECORD, GuestMetadata) or GuestMetadata()
    if isinstance(definition, ContainerConfig):
        return metadata
    description = get_text(definition.root.find("description"))
    return metadata.model_copy(update={"description": description})


def with_metadata(definition: Definition, metadata: GuestMetadata) -> Definition:
    """Replace a guest's metadata. A VM's description is the one that Cockpit shows."""
    if isinstance(definition, Vm):
        root = definition.copy_root()
        if metadata.description != get_text(root.find("description")):
            remove_children(root, ".", "description")
            if metadata.description:
                SubElement(root, "description").text = metadata.description
            definition = Vm(serialize(root))
        metadata = metadata.model_copy(update={"description": ""})
    return with_record(definition, GUEST_RECORD, metadata)


def read_record(
    definition: Vm | ContainerConfig, name: str, model: type[RecordT]
) -> RecordT | None:
    """Return the record of this name, if there is one. Raises SlipwayError if it is damaged."""
    values = _read_values(definition, name)
    try:
        return model.model_validate(values) if values else None
    except ValidationError:
        raise _damaged_record_error(name) from None


def with_record(definition: Definition, name: str, record: LenientModel | None) -> Definition:
    """Replace a record, or delete it. Keys that a later release has written stay."""
    before = _read_values(definition, name)
    values = {}
    if record is not None:
        unknown = {key: before[key] for key in before if key not in type(record).model_fields}
        values = unknown | record.model_dump(mode="json", exclude_defaults=True)
    if values == before:
        return definition
    text = json.dumps(values, sort_keys=True) if values else ""
    if isinstance(definition, Vm):
        return _with_element(definition, name, text)
    kept = _match_comment(name).sub("", definition.text).rstrip("\n")
    return ContainerConfig(f"{kept}\n# slipway-{name}: {text}\n" if text else f"{kept}\n")


def _read_values(definition: Vm | ContainerConfig, name: str) -> Mapping[str, Any]:
    if isinstance(definition, Vm):
        text = get_text(find_record_element(definition.root, name))
    else:
        text = match[1] if (match := _match_comment(name).search(definition.text)) else ""
    try:
        values = json.loads(text.strip() or "{}")
    except (ValueError, RecursionError):
        raise _damaged_record_error(name) from None
    if not isinstance(values, dict):
        raise _damaged_record_error(name)
    return values


def _damaged_record_error(name: str) -> SlipwayError:
    return DamagedRecordError(
        f"Slipway's record '{name}' in the guest's definition is damaged",
        hint="Correct or delete it with `virsh edit`, or in the container's configuration.",
        code=ErrorCode.INVALID,
    )


def _match_comment(name: str) -> re.Pattern[str]:
    return re.compile(rf"^# slipway-{re.escape(name)}:(.*)\n?", re.MULTILINE)


def find_record_element(root: Element, name: str) -> Element | None:
    """Return a record's element. libvirt keeps one per namespace, so each has its own."""
    found = (each for each in root.findall("metadata/*") if _uri(name) in each.attrib.values())
    return next(found, None)


def _uri(name: str) -> str:
    return f"urn:slipway:{name}"


def _with_element(vm: Vm, name: str, text: str) -> Vm:
    root = vm.copy_root()
    metadata = root.find("metadata")
    if metadata is None:
        metadata = SubElement(root, "metadata")
    if (old := find_record_element(root, name)) is not None:
        metadata.remove(old)
    if text:
        SubElement(metadata, f"slipway:{name}", {"xmlns:slipway": _uri(name)}).text = text
    if not len(metadata):
        root.remove(metadata)
    return Vm(serialize(root))
