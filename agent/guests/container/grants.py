"""Checks a container's grants against this node, and provides them before each start."""

from __future__ import annotations

import hashlib
import os
import re
import stat
from collections.abc import Iterator, Sequence
from dataclasses import replace
from pathlib import Path

from agent.core.caller import current_caller
from agent.core.errors import ContainerError, ErrorCode
from agent.core.files import write_if_changed
from agent.core.operation import IS_DRY_RUN
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.grants import Grant, parse_grant
from agent.guest_model.lxc import grants as lines
from agent.guest_model.lxc.model import FIRST_ID, ContainerMetadata
from agent.guest_model.parts import DeviceKind
from agent.guests.container.model import GrantsRequest
from agent.guests.devices import directories, usb

# A file for each directory and device that this node has ever granted to a container.
GRANTED = Path("/var/lib/slipway/granted")
# With these, a container would control the node's RAM, its fencing or its users' terminals.
NODE_DEVICES = re.compile(r"/dev/(k?mem|port|watchdog.*|ipmi.*|console|tty[0-9]*|vcs.*|pts/.*)")


def apply_grants(
    request: GrantsRequest, config: ContainerConfig, name: str, record: ContainerMetadata
) -> ContainerConfig:
    """Return the configuration with the requested grants. Raises SlipwayError."""
    if request.binds is None and request.devices is None:
        return config
    before, given = lines.list_grants(config), {"bind": request.binds, "device": request.devices}
    grants = [each for each in before if given[each.kind] is None]
    grants += (parse_grant("bind", text) for text in request.binds or ())
    grants += (_mark_directory(parse_grant("device", text)) for text in request.devices or ())
    grants = [each if each in before else each.with_default_mode() for each in grants]
    targets = [x.target for x in dict.fromkeys(grants) if not x.is_usb]
    targets += (disk.path for disk in record.attached)
    for target in (each for each in targets if targets.count(each) > 1):
        raise ContainerError(f"the container would have two mounts at {target}", field="binds")
    for grant in (each for each in grants if each not in before):
        check_grant(grant)
        if not IS_DRY_RUN.get():
            _record_granted(grant)
    return lines.with_grants(config, name, grants)


def check_grant(grant: Grant) -> None:
    """Raise SlipwayError unless this node has the directory or device, and may give it away."""
    if grant.kind == "bind":
        path = directories.find_directory(grant.source)
        directories.warn_unless_writable(
            path, read_only=grant.read_only, user=grant.user, group=grant.group
        )
    else:
        list(_find_devices(grant))


def _mark_directory(grant: Grant) -> Grant:
    is_directory = not grant.is_usb and Path(grant.source).is_dir()
    return replace(grant, source=f"{Path(grant.source)}/") if is_directory else grant


def _find_devices(grant: Grant) -> Iterator[tuple[str, int]]:
    """Yield each device's path below the grant's place, and its number. Raises SlipwayError."""
    if grant.is_usb:
        plugged = usb.find_usb_devices(grant.source)
        for each in plugged:
            usb.check_unused_by_node(each)
        found = {str(each.node.relative_to(grant.target)): each.node for each in plugged}
    elif grant.source.endswith("/"):
        found = {x.name: x for x in sorted(Path(grant.source).glob("*")) if x.is_char_device()}
    else:
        found = {"": Path(grant.source)} if Path(grant.source).exists() else {}
    if not found:
        raise ContainerError(
            f"this node has no device {grant.source}",
            hint="Plug it in or load its driver, or remove it from the container's devices.",
            code=ErrorCode.NOT_FOUND,
            field="devices",
        )
    for name, path in found.items():
        if not path.is_char_device():
            hint = "For a disk, mount it on the node and use --bind, or add a volume."
            raise ContainerError(f"{path} is not a character device", hint=hint, field="devices")
        if NODE_DEVICES.fullmatch(str(path.resolve())):
            raise ContainerError(f"{path} would give control of the node", field="devices")
        yield name, path.stat().st_rdev


def stage_grants(name: str, config: ContainerConfig) -> None:
    """Fill the places from which LXC mounts the grants. Raises SlipwayError or OSError."""
    directories.prepare_folder(lines.STAGING / name, FIRST_ID)
    try:
        for grant, place in lines.list_places(config, name):
            if grant.kind == "device":
                _create_device_nodes(grant, place)
            else:
                owner = {"user": grant.user, "group": grant.group}
                directories.mount_directory(
                    grant.source, place, first_id=FIRST_ID, read_only=grant.read_only, **owner
                )
            _record_granted(grant)
    except BaseException:
        directories.release_folder(lines.STAGING / name)
        raise


def _create_device_nodes(grant: Grant, place: Path) -> None:
    for name, number in _find_devices(grant):
        path = place / name
        for folder in (x for x in reversed(path.parents) if x.is_relative_to(place)):
            folder.mkdir(exist_ok=True)
            folder.chmod(0o755)
        if not path.exists():
            os.mknod(path, stat.S_IFCHR, number)
        os.chown(path, FIRST_ID + (grant.user or 0), FIRST_ID + (grant.group or 0))
        path.chmod(grant.permissions)


def select_restorable_grants(saved: ContainerConfig, name: str) -> Sequence[Grant]:
    """Return the grants that a restored container gets back, and warn about the others.

    A backup is not trusted, so it can only repeat what an administrator of the cluster has granted.
    """
    kept = []
    for grant in lines.list_grants(saved):
        is_known = grant.part.kind in (DeviceKind.MAPPING, DeviceKind.COMMON_DEVICE)
        if not current_caller().is_delegated and (is_known or _was_granted(grant)):
            kept.append(grant)
        else:
            warn(
                f"{name}: left out: --{grant.kind} {grant}; an administrator of the cluster can "
                "grant it again with `slipway container set`"
            )
    return kept


def _was_granted(grant: Grant) -> bool:
    return any(_get_marker(x).exists() for x in (grant, replace(grant, read_only=False)))


def _record_granted(grant: Grant) -> None:
    write_if_changed(_get_marker(grant), f"{grant.source}\n")


def _get_marker(grant: Grant) -> Path:
    text = f"{grant.kind} {grant.read_only} {grant.source}"
    return GRANTED / hashlib.sha256(text.encode()).hexdigest()
