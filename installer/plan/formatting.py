"""Format a plan as text for review before the installation."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.sizes import format_binary_size
from installer.plan.model import InstallationPlan, PlanAction, PlannedDisk

# The title of each action type, formatted with the action's fields. The titles are also step names
# in event paths, which other programs read, so they must not be reworded.
ACTION_TITLES = {
    "try-storage": "load the modules {modules}, and try the new storage on small files",
    "seal-keys": "generate the encryption keys, and verify that they can be unsealed",
    "detach-paths": "detach the other paths to the LUN: {devices}",
    "wipe-disk": "clear every signature on {device}",
    "partition-disk": "write the partition table of {device}",
    "name-partition": "mark the installation on {device} as finished",
    "retire-volume-group": "rename the old volume group {uuid} to {new_name}",
    "retire-zpool": "rename the old ZFS pool {guid} to {new_name}",
    "create-raid": "create the array {device} ({level}) over {members}",
    "create-container": "encrypt {device}",
    "create-volume-group": "create the volume group {name} on {devices}",
    "create-logical-volume": "create the logical volume {group}/{name}, {size_kib} KiB",
    "create-thin-pool": "create the thin pool {group}/{name}, {size_kib} KiB",
    "create-zpool": "create the ZFS pool {name}: {vdevs}",
    "create-dataset": "create the dataset {name}",
    "set-zpool-property": "set {name}={value} on the pool {pool}",
    "export-zpool": "export the pool {pool}",
    "make-filesystem": "make {filesystem} on {devices}",
    "make-swap": "make swap on {device}",
    "create-subvolume": "create the subvolume {path}",
    "mount": "mount {device} on {path}",
    "unpack-image": "unpack {image}",
    "copy-kernel": "put kernel and initrd into /boot",
    "write-files": "write the node's configuration",
    "write-keys": "store the encryption keys on the encrypted root",
    "write-ceph-config": "give {disks} to the cluster's Ceph",
    "offer-mirror-disk": "give {disk} to the mirror {name}",
    "write-first-boot": "put the first-boot program from {source} at {path}",
    "write-secret": "leave the {secret} for the first boot in {path}",
    "set-password": "set the password of {user}",
    "add-user": "create the account {name}",
    "run-in-target": "run in the node: {argv}",
    "write-identity": "give the node its machine id and SSH host keys",
    "install-boot-loader": "install kernel and boot loader on {disk}",
    "keep-log": "keep the installer's log in {path}",
    "unmount": "write everything out",
}


def format_action(action: PlanAction) -> str:
    """Return the one-line title of an action."""
    fields = {
        name: " ".join(value) if isinstance(value, list | tuple) else value
        for name, value in action.model_dump().items()
        if name not in ("partitions", "tried")
    }
    title = ACTION_TITLES.get(action.kind, action.kind)
    return title.format(**fields)


def format_installation_plan(plan: InstallationPlan) -> str:
    """Format the whole plan. The disks come first, because their data is at risk."""
    return "\n".join(_format_plan_lines(plan)) + "\n"


def _format_plan_lines(plan: InstallationPlan) -> Iterator[str]:
    yield f"Plan for {plan.fqdn}"
    yield from (f"  {line}" for line in plan.summary.splitlines())
    yield from (f"  warning: {warning}" for warning in plan.warnings)
    yield ""
    yield "Disks"
    for disk in plan.disks:
        yield from _disk_lines(disk)
    yield ""
    yield "Actions"
    for number, action in enumerate(plan.actions, 1):
        yield f"  {number:2}. {format_action(action)}"
    yield ""
    yield "Files"
    for file in plan.files:
        target = f" -> {file.link_target}" if file.link_target else ""
        yield f"  {file.mode} {file.path}{target}"
    yield ""
    yield f"Then the server will {plan.reboot.replace('-', ' ')}."


def _disk_lines(disk: PlannedDisk) -> Iterator[str]:
    identity = ", ".join(
        part
        for part in (
            disk.model,
            disk.serial and f"serial {disk.serial}",
            disk.wwn and f"WWN {disk.wwn}",
        )
        if part
    )
    usage = "left alone" if disk.use == "untouched" else f"ERASED, {disk.use} disk"
    size = format_binary_size(disk.size_bytes)
    yield f"  {disk.path}  {size}  {identity or 'no identity'}: {usage}"
    yield f"    {disk.reason}"
    for content in disk.contents:
        label = f' "{content.label}"' if content.label else ""
        yield f"    now: {content.kind}{label} on {content.device}"
    sector = disk.logical_sector_bytes
    for part in disk.partitions:
        size = format_binary_size((part.last_sector - part.first_sector + 1) * sector)
        yield f"    new: {part.device}  {size}  {part.type}"
