"""Checks that the node still has what a snapshot's definition names."""

from __future__ import annotations

from contextlib import suppress
from pathlib import Path

from agent.cluster.names import local_node_name
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Request
from agent.core.progress import warn
from agent.guest_model.device_names import get_pci_device
from agent.guest_model.parts import DeviceKind, DeviceOrSetting
from agent.guest_model.vm import Vm
from agent.guest_model.volume_record import Snapshot
from agent.guests.devices.pci import get_device_folder
from agent.network.guest_networks.needs import check_network_needs, list_network_needs
from agent.network.guest_networks.operations import read_node_networks
from agent.ownership.disk_dependencies import resolve_disk_path
from agent.storage.reachability import check_share_answers
from agent.storage.sources import DeviceSource

# libvirt's hook writes a cloud-init seed there at each start.
GENERATED = "/run/slipway/"


def adapt_to_node(key: str, saved: Vm, snapshot: Snapshot, *, resumes: bool, starts: bool) -> Vm:
    """Return the definition without missing media. Raises SlipwayError if it could not start."""
    gone = [x for x in saved.parts_of(DeviceKind.MEDIA) if x.source and _is_missing(x.source)]
    missing = [str(x) for x in saved.parts if _is_missing_for_start(x)] if starts or resumes else []
    if resumes:
        media = (*snapshot.media, *(part.source for part in gone if part.source))
        missing += dict.fromkeys(str(source) for source in media if _is_missing(source))
    if missing:
        raise SlipwayError(
            f"the snapshot {snapshot.name} cannot start without: {', '.join(missing)}",
            hint="Bring that back, or add --disks-only to keep the VM's present hardware.",
            code=ErrorCode.CONFLICT,
        )
    if (starts or resumes) and (needs := list_network_needs(key, saved.xml)):
        with suppress(TransientError):
            check_network_needs(key, needs, local_node_name(), read_node_networks(Request()))
    for part in gone:
        warn(f"the drive {part.name} is empty, because {part.source} no longer exists")
    return saved.without(gone) if gone else saved


def _is_missing(source: DeviceSource) -> bool:
    if source.protocol or source.path.startswith(GENERATED):
        return False
    check_share_answers(path := resolve_disk_path(str(source)))
    return not path or not Path(path).exists()


def _is_missing_for_start(part: DeviceOrSetting) -> bool:
    if part.kind is DeviceKind.HOST_DEVICE and part.name.startswith("PCI "):
        return not any(
            get_device_folder().glob(f"{get_pci_device(part.name.removeprefix('PCI '))}*")
        )
    is_read = part.kind in (DeviceKind.HOST_FILE, DeviceKind.SHARED_DIRECTORY)
    return is_read and part.source is not None and _is_missing(part.source)
