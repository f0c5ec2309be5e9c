"""Plans for what a VM has besides its disks: definition, firmware state and small media. Pure.

Secrets are passed to commands as bytes, which a printed plan does not show.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field
from pathlib import Path

from agent.core.command_plan import Command, command, plan_create_with_undo
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.guests.backup.files import FIRMWARE_STATE, STORED_DEFINITION, medium_path

# Enough for a cloud-init seed or a driver floppy, but not for installation media.
MAX_MEDIUM_BYTES = 64 << 20


@dataclass(frozen=True)
class VmNonDiskData:
    """What a backup saves besides the disks.

    Attributes:
        stored: The definition for the VM's next start, with its secrets.
        state: The UEFI variables and TPM state.
        media: The file in each small drive, by target.
    """

    stored: Vm
    state: Mapping[str, bytes] = field(default_factory=dict, repr=False)
    media: Mapping[str, Path] = field(default_factory=dict)


def plan_save_non_disk_data(extras: VmNonDiskData, folder: Path) -> Iterator[Command]:
    """Write the extras into a backup's folder."""
    yield plan_write_secret(folder / STORED_DEFINITION, extras.stored.xml.encode())
    if firmware.has_uefi_or_tpm_state(extras.stored):
        paths = "\n".join(map(str, firmware.state_files(extras.stored).values()))
        about = f"the UEFI variables and TPM state, where these files exist:\n{paths}"
        yield plan_write_secret(folder / FIRMWARE_STATE, firmware.pack(extras.state), about)
    for target, path in extras.media.items():
        yield command("install", "--mode=0600", path, medium_path(folder, target))


def plan_write_secret(path: Path, content: bytes, about: str = "") -> Command:
    """Write a file that only root can read. After a failure it has its previous content."""
    argv = ("install", "-D", "--mode=0600", "/dev/stdin", str(path))
    return Command(argv, input=content, about_input=about, writes=str(path))


def plan_restore_non_disk_data(
    vm: Vm, state: Mapping[str, bytes], copies: Mapping[Path, Path]
) -> Iterator[Command]:
    """Plan to write a restored VM's files. `copies` maps each new file to its saved file."""
    for new, saved in copies.items():
        yield plan_create_with_undo("cp", "--update=none-fail", saved, new, undo=("rm", new))
    for name, path in firmware.state_files(vm).items():
        if name in state:
            # State that a deleted VM left behind does not match the restored disks.
            yield plan_write_secret(path, state[name])
