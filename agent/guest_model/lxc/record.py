"""Writes a container's disks into its LXC configuration, and reads them from it. Pure.

slipway.json stays on its node, whereas the configuration follows the container. So a container with
volumes or on a configured storage also has its metadata in a comment there, which takes precedence.
"""

from __future__ import annotations

from typing import Any

from pydantic import ValidationError

from agent.core.errors import ContainerError, ErrorCode
from agent.core.model import LenientModel
from agent.guest_model.container import VOLUME_TYPE, ConfigLine, ContainerConfig
from agent.guest_model.lxc.grants import list_grants, with_grants
from agent.guest_model.lxc.model import ContainerMetadata
from agent.guest_model.lxc.volumes import ContainerVolumes
from agent.guest_model.metadata import read_record, with_record

RECORD = "disks"
RECORD_COMMENT = f"# slipway-{RECORD}:"
HOOK = "/usr/lib/slipway/lxc-disks-hook"
HOOK_KEYS = ("lxc.hook.pre-start", "lxc.hook.post-stop")


class _Stored(LenientModel):
    metadata: dict[str, Any]


def parse_metadata(text: str) -> ContainerMetadata | None:
    """Return the metadata in a configuration, if it has any. Raises SlipwayError."""
    stored = read_record(ContainerConfig(text), RECORD, _Stored)
    try:
        return ContainerMetadata.model_validate(stored.metadata) if stored else None
    except ValidationError as error:
        raise ContainerError(
            f"the container's record of its disks is damaged: {error}", code=ErrorCode.FAILED
        ) from error


def with_disks(text: str, name: str, record: ContainerMetadata) -> str:
    """Return the configuration with these disks of the container `name`."""
    root = ContainerVolumes(record.storage)[record.root.name_for(name)].lxc_source
    mounts = [
        f"{ContainerVolumes(disk.storage)[disk.name_for(name)].path} {disk.path[1:]} "
        f"{VOLUME_TYPE} bind,create=dir 0 0"
        for disk in record.attached[1:]
    ]
    # The places of the grants are named after the container too.
    config = with_grants(ContainerConfig(text), name, list_grants(ContainerConfig(text)))
    # The volumes come first, because the user's mounts may lie inside them.
    own = (x.number for x in config.lines if is_disk_line(x))
    config = config.without_lines(own).with_values({"lxc.rootfs.path": (root,)})
    config = config.with_first_values("lxc.mount.entry", mounts)
    needs_hook = any(disk.is_mounted_by_hook for disk in record.disks)
    for key in HOOK_KEYS if needs_hook else ():
        config = config.with_first_values(key, (HOOK,))
    if needs_hook or record.volumes or record.root_id or parse_metadata(text):
        config = with_record(config, RECORD, _Stored(metadata=record.model_dump(mode="json")))
    return config.text


def is_disk_line(line: ConfigLine) -> bool:
    """Return whether `with_disks` has written a line, to mount a volume or to run its hook."""
    if line.key == "lxc.mount.entry":
        return line.value.split()[2:3] == [VOLUME_TYPE]
    return line.key in HOOK_KEYS and line.value == HOOK
