"""Plans for what a VM has besides its disks: definition, firmware state and small media. Pure.

Secrets are passed to commands as bytes, which a printed plan does not show.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from agent.backup.files import AUTOSTART_MARKER, FIRMWARE_STATE, STORED_DEFINITION, medium_path
from agent.core.command_plan import Command, command, plan_write_secret
from agent.guest_model import firmware
from agent.guest_model.vm import Vm

# Enough for a cloud-init seed or a driver floppy, but not for installation media.
MAX_MEDIUM_BYTES = 64 << 20


@dataclass(frozen=True)
class VmNonDiskData:
    """What a backup saves besides the disks.

    Attributes:
        stored: The definition for the VM's next start, with its secrets.
        state: The UEFI variables and TPM state.
        media: The file in each small drive, by target.
        autostart: libvirt starts the VM with the node.
    """

    stored: Vm
    state: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    media: Mapping[str, Path] = field(default_factory=dict)
    autostart: bool = False


def plan_save_non_disk_data(extras: VmNonDiskData, folder: Path) -> Iterator[Command]:
    """Write the extras into a backup's folder."""
    yield plan_write_secret(folder / STORED_DEFINITION, extras.stored.xml.encode())
    if firmware.has_uefi_or_tpm_state(extras.stored):
        paths = "\n".join(map(str, firmware.state_files(extras.stored).values()))
        about = f"the UEFI variables and TPM state, where these files exist:\n{paths}"
        yield plan_write_secret(folder / FIRMWARE_STATE, firmware.pack(extras.state), about)
    if extras.autostart:
        yield command("touch", folder / AUTOSTART_MARKER)
    for target, path in extras.media.items():
        yield command("install", "--mode=0600", path, medium_path(folder, target))
