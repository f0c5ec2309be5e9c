"""Translates a change of a container's `config` into steps."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence

from agent.api.errors import invalid
from agent.api.firewall.nics import plan_filtering
from agent.api.guest_config import assign_unused_keys, report_start_at_boot
from agent.api.labels import plan_name_change
from agent.api.lxc import disks, nics
from agent.api.lxc.config import format_config
from agent.api.lxc.grants import format_grants, is_bind, parse_grants
from agent.api.lxc.ineffective import report_ineffective
from agent.api.lxc.options import parse_hostname, parse_settings
from agent.api.notices import notify
from agent.api.properties import OptionTexts, parse_flag_property
from agent.api.steps import Step
from agent.api.volume_ids import resolve_disk_storage
from agent.guest_model.lxc.query import LOCAL_STORAGE
from agent.guests.container import disks as disk_operations
from agent.guests.container import model
from agent.guests.container import nics as nic_operations
from agent.guests.container import operations
from agent.guests.container.model import ContainerDetails, DiskDetails


def select_keys(texts: OptionTexts, pattern: str) -> dict[str, str]:
    """Return the entries whose keys match a regular expression."""
    return {key: text for key, text in texts.items() if re.fullmatch(pattern, key)}


def plan_exclusions(name: str, texts: OptionTexts, existing: Sequence[DiskDetails]) -> list[Step]:
    """Return the steps for the property `backup` of volumes, which exist by then."""
    steps: list[Step] = []
    for key, text in select_keys(texts, r"mp\d+").items():
        if text and not is_bind(key, text):
            option = disks.parse_disk(key, text, LOCAL_STORAGE)
            same = (x for x in existing if x.path == option.path or x.volume == option.volume)
            before = all(x.backup for x in same)
            if (backup := parse_flag_property(key, option.kept, "backup", before)) != before:
                change = disk_operations.SetDiskRequest(name=name, disk=option.path, backup=backup)
                steps.append((disk_operations.change_disk, change))
                if not backup:
                    notify(f"{key} has backup=0, so backups do not contain {option.path}")
    return steps


def plan_claim(details: ContainerDetails) -> Step:
    """Return a step that changes the revision, so that only one request with it can continue."""
    claim = {"digest": details.revision}
    request = model.SetRequest(name=details.name, revision=details.revision, spellings=claim)
    return operations.change_settings, request


def plan_changes(details: ContainerDetails, vmid: int, texts: OptionTexts) -> list[Step]:
    """Return the operations for a change. Repeated values need none. Raises ApiError."""
    name, before = details.name, format_config(details, vmid)
    is_template = texts.get("template", str(int(details.metadata.template))) == "1"
    report_start_at_boot(texts, is_template=is_template, is_ha_managed=details.ha)
    texts = {key: text for key, text in texts.items() if text != str(before.get(key, ""))}
    fields = parse_settings(texts, before)
    granted = format_grants(details, details.spellings, disks.index_disks(details))
    fields |= parse_grants(texts, details, granted)
    if changed := select_keys(texts, r"(mp|dev)\d+"):
        # The other grants must keep their numbers.
        fields["spellings"] |= granted | {key: text or None for key, text in changed.items()}
    disk_steps = list(_plan_disks(details, texts))
    steps = [*_plan_nics(details, texts), *disk_steps]
    steps += (*plan_exclusions(name, texts, details.disks), *plan_filtering(name, texts))
    report_ineffective(texts, str(before.get("ostype", "")))
    devices = select_keys(texts, r"rootfs|(net|mp)\d+")
    if select_keys(devices, r"mp\d+"):
        # The other volumes must keep their numbers.
        volumes = {key: str(text) for key, text in before.items() if re.fullmatch(r"mp\d+", key)}
        devices = volumes | devices
    fields["spellings"] |= {key: text or None for key, text in devices.items()}
    if select_keys(texts, r"(mp|unused)\d+"):
        fields["spellings"] |= _spell_unused(details, texts)
    if fields != {"spellings": {}}:
        steps.append((operations.change_settings, model.SetRequest(name=name, **fields)))
    steps += _plan_deletions(details, texts, disk_steps)
    if "template" in texts and (texts["template"] == "1") != details.metadata.template:
        conversion = model.TemplateRequest(name=name, undo=details.metadata.template)
        steps.append((operations.convert_to_template, conversion))
    if "hostname" in texts:
        old, new = str(before["hostname"]), parse_hostname(texts["hostname"])
        steps += plan_name_change("container", name, old, new)
    return steps


def _plan_nics(details: ContainerDetails, texts: OptionTexts) -> Iterator[Step]:
    name, existing = details.name, {nic.id: nic for nic in details.nics}
    for key, text in select_keys(texts, r"net\d+").items():
        if not text:
            yield nic_operations.remove_nic, nic_operations.NicRequest(name=name, nic=key)
            continue
        wanted = nics.parse_nic(key, text)
        if key not in existing:
            values = wanted.model_dump() | {"index": int(key.removeprefix("net"))}
            yield nic_operations.add_nic, nic_operations.AddNicRequest(name=name, **values)
        elif changes := nics.list_changes(existing[key], wanted):
            change = nic_operations.SetNicRequest(name=name, nic=key, **changes)
            yield nic_operations.change_nic, change


def _plan_disks(details: ContainerDetails, texts: OptionTexts) -> Iterator[Step]:
    name, existing = details.name, disks.index_disks(details)
    root_storage = existing[disks.ROOT_KEY].storage_name
    for key, text in select_keys(texts, r"rootfs|mp\d+").items():
        disk = existing.get(key)
        if is_bind(key, text):
            if disk:
                raise invalid(key, "it has a volume already; delete the key first")
        elif text:
            option = disks.parse_disk(key, text, root_storage)
            if disk:
                yield from _plan_existing_disk(name, key, option, disk)
            else:
                yield _plan_new_disk(details, key, option)
        elif key == disks.ROOT_KEY:
            raise invalid(key, "the root disk cannot be deleted")
        elif disk:
            yield disk_operations.detach_disk, disk_operations.DiskRequest(name=name, disk=disk.id)


def _spell_unused(details: ContainerDetails, texts: OptionTexts) -> dict[str, str | None]:
    """Record the keys of the disks that are detached, or that the change detaches."""
    existing = disks.index_disks(details)
    known = {key: disk.id for key, disk in existing.items() if not disk.path}
    detached = {x.id: x.id for key, x in existing.items() if not x.path or texts.get(key) == ""}
    stale = dict.fromkeys(select_keys(details.spellings, r"unused\d+"))
    return {**stale, **assign_unused_keys(detached, known)}


def _plan_deletions(
    details: ContainerDetails, texts: OptionTexts, disk_steps: Sequence[Step]
) -> Iterator[Step]:
    """A client that attaches an unused disk may also delete its key, and that erases nothing."""
    attached = {x.disk for _, x in disk_steps if isinstance(x, disk_operations.AttachRequest)}
    for key, disk in disks.index_disks(details).items():
        if not disk.path and key in texts and disk.id not in attached:
            request = disk_operations.DiskRequest(name=details.name, disk=disk.id)
            yield disk_operations.delete_disk, request


def _plan_existing_disk(
    name: str, key: str, option: disks.DiskOption, disk: DiskDetails
) -> Iterator[Step]:
    if not option.names(disk):
        raise invalid(
            key, "it has another volume already; resize that one, or delete the key first"
        )
    if option.path != disk.path:
        raise invalid(key, "to change the path, delete the key, and then add its unused volume")
    if 0 < option.size < disk.size_bytes:
        raise invalid(key, "a disk cannot shrink")
    if option.size > disk.size_bytes:
        size = disks.format_request_size(option.size)
        yield disk_operations.resize_disk, disk_operations.ResizeRequest(
            name=name, disk=disk.id, size=size
        )


def _plan_new_disk(details: ContainerDetails, key: str, option: disks.DiskOption) -> Step:
    if not option.volume:
        return disk_operations.add_disk, disk_operations.AddDiskRequest(
            name=details.name,
            path=option.path,
            size=disks.format_request_size(option.size),
            storage=resolve_disk_storage(key, option.storage, details.node, "rootdir"),
        )
    for disk in details.disks:
        if not disk.path and option.names(disk):
            if option.size not in (0, disk.size_bytes):
                raise invalid(key, "the volume has another size; add it first, and then resize it")
            request = disk_operations.AttachRequest(
                name=details.name, disk=disk.id, path=option.path
            )
            return disk_operations.attach_disk, request
    raise invalid(key, "use STORAGE:GIBIBYTES, or one of this container's unused volumes")
