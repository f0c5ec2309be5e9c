"""Creates a VM from a cloud image, for an installation from an ISO, or with empty disks."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Any, cast
from uuid import uuid4

from agent.cluster import local_daemons
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.operation import Plan, apply_plan
from agent.core.progress import warn
from agent.guest_model.device_change import with_devices
from agent.guest_model.device_names import get_pci_device, is_mapping, split_share
from agent.guest_model.disks import Bus, find_free_target
from agent.guest_model.drives import choose_place, split_slot, with_io_thread
from agent.guest_model.hardware import read_hardware
from agent.guest_model.new_vm import (
    get_recommended_bus,
    make_bare_vm,
    make_diskless_vm,
    recommends_uefi,
)
from agent.guest_model.nics import with_ovs_ports
from agent.guest_model.port_policy import without_exceptions
from agent.guest_model.vm import Vm
from agent.guests.driver import load_driver
from agent.guests.images import store
from agent.guests.images.formats import DiskImage, needs_uefi
from agent.guests.images.lookup import find_iso, obtain_cloud_image
from agent.guests.networking import DEFAULT_BRIDGE, check_bridge
from agent.guests.placement.choice import choose_node
from agent.guests.placement.operations import GuestNeeds
from agent.guests.settings.events import creating
from agent.guests.vm import capabilities, osinfo
from agent.guests.vm.definition import plan_new_definition
from agent.guests.vm.disks.allocation import plan_allocation
from agent.guests.vm.disks.attachment import NewDrive
from agent.guests.vm.disks.orphans import noting_creation
from agent.guests.vm.disks.ownership import name_disk
from agent.guests.vm.model import CreateRequest
from agent.guests.vm.settings import plan_autostart, prepare_edit
from agent.ha.placement.planner import Tenant
from agent.node.ovs import query as ovs
from agent.ownership.keys import make_guest_key
from agent.ownership.names import check_name_free
from agent.storage.volumes.model import Image, Volume
from agent.storage.volumes.query import read_storages

GIB = 1 << 30
DEFAULT_CORES = 2
# The RAM, and the size of the first disk.
LINUX_SIZES, WINDOWS_SIZES = (2 * GIB, 20 * GIB), (4 * GIB, 64 * GIB)


def choose_vm_node(request: CreateRequest) -> str:
    """Return the member for a new VM. A request that names this node's files or devices stays."""
    hardware = request.hardware
    names = [*(request.isos or ()), *([request.image.get_secret_value()] if request.image else [])]
    devices = [*map(get_pci_device, hardware.pci or ()), *(hardware.usb or ())]
    devices += [split_share(each).source for each in hardware.shares or ()]
    is_tied = not all(map(is_mapping, devices)) or hardware.pinning or hardware.numa_nodes
    if is_tied or hardware.hugepages not in (None, "none") or any(x[:1] == "/" for x in names):
        return ""
    files: list[Path] = []
    with suppress(SlipwayError):
        files = [found.path for x in names if "/" not in x and (found := store.search_image(x))]
    bridge = request.nic.bridge or DEFAULT_BRIDGE
    needs = GuestNeeds(storages=(request.storage,), bridges=(bridge,), files=files)
    memory = hardware.memory_bytes or LINUX_SIZES[0]
    return choose_node(needs, Tenant(make_guest_key("vm", request.name), memory=memory), devices)


def create_vm(request: CreateRequest, cluster: ClusterSnapshot) -> Plan:
    """Create a VM, whose lock the caller holds. A failure leaves only a downloaded image."""
    if local_daemons.is_cluster_configured():
        cluster.require_quorum()
    check_name_free("vm", request.name, cluster)
    plan = _plan_recommended_vm if request.slot_disks is None else _plan_exact_vm
    commands = plan(request, _choose_kind(request), cluster)
    with creating("vm", request.name, request.pool, cluster, dry_run=request.dry_run):
        created = apply_plan(commands, dry_run=request.dry_run, undo=True)
        if request.start_at_boot:
            # Planned only now, because libvirt must know the VM to identify it.
            created += apply_plan([plan_autostart(request.name, True)], dry_run=request.dry_run)
    return created + _start(request)


def _choose_kind(request: CreateRequest) -> str:
    if request.kvm:
        capabilities.require_kvm()
    elif request.kvm is False:
        return "qemu"
    elif capabilities.read_capabilities().kind != "kvm":
        warn("KVM is not available on this node, so the VM's CPU is emulated, which is slow")
        return "qemu"
    return "kvm"


def _plan_exact_vm(request: CreateRequest, kind: str, cluster: ClusterSnapshot) -> list[Command]:
    os = request.os or osinfo.DEFAULT_OS
    base = make_bare_vm(request.name, str(uuid4()), kind, windows=os.startswith("win"))
    vm = without_exceptions(with_devices(base, request.devices))
    edit = prepare_edit(_with_defaults(request, os), vm)
    storages, volumes, commands = read_storages(), list[Volume](), list[Command]()
    for slot, disk in sorted((request.slot_disks or {}).items(), key=lambda x: split_slot(x[0])):
        drive = NewDrive(*choose_place(vm, slot), slot, disk.options)
        storage = disk.storage or request.storage
        new = plan_allocation(storages, storage, disk, request.name, drive.target, volumes)
        volumes.append(new.volume)
        commands += noting_creation(request.name, new.volume, new.commands)
        vm = drive.add_to(vm, new.volume)
    return [*commands, *plan_new_definition(edit(vm), cluster)]


def _plan_recommended_vm(
    request: CreateRequest, kind: str, cluster: ClusterSnapshot
) -> list[Command]:
    bridge = request.nic.bridge or DEFAULT_BRIDGE
    _check_request(request, bridge)
    os = request.os or (osinfo.detect_os(find_iso(request.isos[0])) if request.isos else "")
    os = os or osinfo.DEFAULT_OS
    base = osinfo.generate_definition(request.name, os, kind, bridge)
    base = without_exceptions(with_ovs_ports(base, ovs.list_bridges()))
    request = _with_defaults(request, os)
    edit = prepare_edit(request, base)
    # This reports contradictory settings before a download.
    edit(base)
    image = None
    if request.image:
        reference = request.image.get_secret_value()
        image = obtain_cloud_image(reference, request.checksum, dry_run=request.dry_run)
    bus = request.bus or cast(Bus, get_recommended_bus(base))
    vm = _choose_firmware(base, request, os, image)
    storages, volumes, commands = read_storages(), list[Volume](), list[Command]()
    for size in _list_disk_sizes(request, os, image):
        target = find_free_target(vm, bus)
        volume = name_disk(storages, request.storage, request.name, target, volumes)
        if image and not volumes:
            steps = volume.plan_fill(Image(image.source, ""), size, f"Copying {image.path.name}")
        else:
            steps = volume.plan_allocate(size)
        commands += noting_creation(request.name, volume, steps)
        volumes.append(volume)
        vm = with_io_thread(NewDrive(bus, target).add_to(vm, volume), target)
    return [*commands, *plan_new_definition(edit(vm), cluster)]


def _check_request(request: CreateRequest, bridge: str) -> None:
    check_bridge(bridge)
    read_storages().name_volume(request.storage, request.name)
    if request.secure_boot and request.firmware == "bios":
        raise SlipwayError("Secure Boot needs UEFI", code=ErrorCode.INVALID)
    if request.checksum and not request.image:
        raise SlipwayError("a checksum needs an image", code=ErrorCode.INVALID, field="checksum")


def _with_defaults(request: CreateRequest, os: str) -> CreateRequest:
    hardware: dict[str, Any] = {
        "memory_bytes": (WINDOWS_SIZES if os.startswith("win") else LINUX_SIZES)[0],
        "cores": min(DEFAULT_CORES, request.hardware.max_cores or DEFAULT_CORES),
        "sockets": 1,
        "cpu": capabilities.CLUSTER_CPU,
        "nested": False,
        "boot": ("disk", "cdrom", "network"),
        **request.hardware.model_dump(exclude_none=True),
    }
    update: dict[str, Any] = {"hardware": request.hardware.model_copy(update=hardware)}
    if request.image and request.cloud_init.enabled is None:
        update["cloud_init"] = request.cloud_init.model_copy(update={"enabled": True})
    return request.model_copy(update=update)


def _choose_firmware(base: Vm, request: CreateRequest, os: str, image: DiskImage | None) -> Vm:
    is_windows = osinfo.is_modern_windows(os)
    prefers_uefi = recommends_uefi(base) or is_windows or bool(request.secure_boot)
    prefers_uefi = prefers_uefi or bool(image and image.size_bytes and needs_uefi(image))
    return make_diskless_vm(
        base,
        uefi=prefers_uefi if request.firmware is None else request.firmware == "uefi",
        # Not every Linux image has a signed boot loader.
        secure_boot=is_windows if request.secure_boot is None else request.secure_boot,
        tpm=(is_windows or read_hardware(base).tpm) if request.tpm is None else request.tpm,
        nested=bool(request.hardware.nested),
    )


def _list_disk_sizes(request: CreateRequest, os: str, image: DiskImage | None) -> Iterator[int]:
    smallest = image.size_bytes if image else 0
    default = (WINDOWS_SIZES if os.startswith("win") else LINUX_SIZES)[1]
    sizes = (max(default, smallest),) if request.disks is None else request.disks
    if image and (not sizes or sizes[0] < smallest):
        raise SlipwayError(
            f"the first disk must have at least the image's size, {-(-smallest >> 20)} MiB",
            code=ErrorCode.INVALID,
            field="disks",
        )
    yield from sizes


def _start(request: CreateRequest) -> Plan:
    if not (bool(request.image or request.isos) if request.start is None else request.start):
        return Plan()
    commands = load_driver("vm").plan_start(request.name, ClusterSnapshot())
    try:
        return apply_plan(commands, dry_run=request.dry_run)
    except CommandFailed as error:
        raise SlipwayError(
            f"the VM {request.name} was created, but it did not start", hint=error.output
        ) from error
