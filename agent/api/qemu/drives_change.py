"""Translates the keys of drives and detached disks into the operations on them."""

from __future__ import annotations

import re
from contextlib import suppress

from agent.api.errors import invalid
from agent.api.guest_config import blaming
from agent.api.properties import OptionTexts
from agent.api.qemu.drive_options import parse_options
from agent.api.qemu.drives import DriveText, format_volume, list_unused, parse_drive
from agent.api.sizes import parse_allocation
from agent.api.steps import Step
from agent.api.volume_ids import (
    hide_format,
    parse_volume_id,
    resolve_disk_storage,
    resolve_storage,
    to_image_reference,
)
from agent.guest_model.drives import SLOT, split_slot
from agent.guests.vm.configuration import VmConfiguration, VolumeSummary
from agent.guests.vm.disks import model, operations
from agent.guests.vm.model import DriveChange, NewDisk
from agent.storage.sources import is_independent


def name_volumes(vmid: int) -> str:
    """Return the prefix of a VM's volumes. By it, Terraform recognizes the VM's own disks."""
    return f"vm-{vmid}-disk"


class DrivesChange:
    """The change of a VM's drives, or with `vm` None the drives of a new one. Raises ApiError.

    Args:
        force: Delete the disks that the change detaches.

    Attributes:
        kinds: The kind of each drive afterwards.
        vacated: The change of the CD drives whose slots the disks need.
        new_disks: The disks to create.
        changes: The change of the CD drives, the seed, and the options of existing disks.
    """

    def __init__(
        self,
        texts: OptionTexts,
        vm: VmConfiguration | None,
        vmid: int,
        node: str,
        *,
        force: bool = False,
    ) -> None:
        self._vm, self._vmid, self._node = vm, vmid, node
        self._drives, self._volumes = (vm.next.drives, vm.next.volumes) if vm else ({}, {})
        unused = list_unused(vm) if vm else {}
        self.kinds: dict[str, str] = {slot: drive.kind for slot, drive in self._drives.items()}
        self.spellings: dict[str, str | None] = {key: str(each) for key, each in unused.items()}
        self.vacated: dict[str, DriveChange | None] = {}
        self.new_disks: dict[str, NewDisk] = {}
        self.changes: dict[str, DriveChange | None] = {}
        self.detached: list[str] = []
        self._attached: list[model.AttachRequest] = []
        for slot in sorted((key for key in texts if re.fullmatch(SLOT, key)), key=split_slot):
            with blaming(slot):
                self._change(slot, parse_drive(slot, texts[slot]) if texts[slot] else None)
        if self.vacated:
            self.vacated |= {x: y for x, y in self.changes.items() if y and y.seed}
        deleted = [unused[key] for key in texts if key in unused]
        self._erased = [slot for slot in self.detached if force and not texts[slot]]
        # An independent volume is not the VM's to erase.
        self._erased = [x for x in self._erased if not is_independent(self._volumes[x].name)]
        deleted += [self._volumes[slot] for slot in self._erased]
        self._deleted = [str(each) for each in deleted]
        if {each.volume for each in self._attached} & set(self._deleted):
            raise invalid("delete", "a disk cannot be both attached and deleted")

    def list_steps(self, name: str) -> list[Step]:
        """Return the steps for the disks that an existing VM gains or loses."""
        detached = (
            model.DetachRequest(
                name=name, disk=self._drives[x].target, for_deletion=x in self._erased
            )
            for x in self.detached
        )
        added = (model.AddRequest(name=name, slot=x, **dict(y)) for x, y in self.new_disks.items())
        return [
            *((operations.detach_disk, request) for request in detached),
            *((operations.attach_disk, request) for request in self._attached),
            *((operations.add_disk, request) for request in added),
        ]

    def list_deletions(self, name: str) -> list[Step]:
        """Return the steps that delete detached disks."""
        requests = (model.VolumeRequest(name=name, volume=each) for each in self._deleted)
        return [(operations.delete_disk, request) for request in requests]

    def _change(self, slot: str, text: DriveText | None) -> None:
        before, volume = self._drives.get(slot), self._volumes.get(slot)
        self.spellings[slot] = text.spelling if text else None
        if text and before and text.kind == before.kind == "disk" and self._names(text, volume):
            options = parse_options(slot, text.options, before.options)
            if options != before.options:
                self.changes[slot] = DriveChange(options=options)
            return
        if before and before.kind == "disk":
            self.detached.append(slot)
        elif before and (text is None or text.kind == "disk"):
            (self.vacated if text else self.changes)[slot] = None
        self.kinds.pop(slot, None)
        if text is None:
            return
        if text.kind == "seed":
            self.kinds = {x: kind for x, kind in self.kinds.items() if kind != "seed"}
            self.changes[slot] = DriveChange(seed=True)
        elif text.kind == "cdrom":
            self._set_medium(slot, text, volume)
        else:
            self._add_disk(slot, text)
        self.kinds[slot] = text.kind

    def _names(self, text: DriveText, volume: VolumeSummary | None) -> bool:
        if volume is None or parse_allocation(text.volume):
            return False
        with suppress(ValueError):
            return self._resolve(text.volume) == str(volume)
        return text.volume == format_volume(volume, self._vmid)

    def _resolve(self, text: str) -> str:
        if text.startswith("/dev/disk/"):
            return text
        volume = parse_volume_id(text)
        if volume.content != "images":
            raise ValueError("to copy an image into a disk, use STORAGE:0,import-from=VOLUME")
        name = f"{resolve_storage(volume.storage, self._node)}/{volume.name}"
        own = map(str, (*self._volumes.values(), *(self._vm.detached if self._vm else ())))
        return next((each for each in own if hide_format(volume.storage, each) == name), name)

    def _set_medium(self, slot: str, text: DriveText, volume: VolumeSummary | None) -> None:
        if text.volume == "cdrom":
            raise ValueError("a VM cannot use the node's CD drive; use none for an empty drive")
        # A client may repeat a medium that is not a stored ISO, such as a restored one.
        if volume and not (volume.storage and volume.name.endswith(".iso")):
            if text.volume in (volume.name, f"{volume.storage}:iso/{volume.name}"):
                return
        iso = "" if text.volume == "none" else to_image_reference(text.volume, "iso", self._node)
        self.changes[slot] = DriveChange(iso=iso)

    def _add_disk(self, slot: str, text: DriveText) -> None:
        values = {
            "format": text.options.get("format"),
            "options": parse_options(slot, text.options, None),
        }
        if allocation := parse_allocation(text.volume):
            image = text.image and to_image_reference(text.image, "import", self._node)
            values |= {
                "storage": resolve_disk_storage(slot, allocation[0], self._node, "images"),
                "image": image or None,
            }
            naming = {
                "size_bytes": allocation[1] or None,
                "volume_prefix": name_volumes(self._vmid),
            }
            self.new_disks[slot] = NewDisk.model_validate(values | naming)
            return
        volume = self._resolve(text.volume)
        if self._vm is None:
            raise ValueError("a new VM has only new disks; attach an existing volume afterwards")
        self._attached.append(
            model.AttachRequest(name=self._vm.name, volume=volume, slot=slot, **values)
        )
