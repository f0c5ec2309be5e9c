"""Converts the UEFI variables and the TPM state of a VM from Proxmox VE, and installs them."""

from __future__ import annotations

import struct
from collections.abc import Callable, Mapping
from contextlib import suppress
from dataclasses import replace
from itertools import count
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.command_plan import Command, plan_described_call
from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.process import run
from agent.guest_model import firmware
from agent.guest_model.vm import Vm
from agent.importing.domain import get_variables_template
from agent.importing.model import ForeignVm

# The length and signature in the header of a firmware volume.
VOLUME_HEADER, VOLUME_SIGNATURE = struct.Struct("<32xQ4s"), b"_FVH"
# swtpm's linear file: the magic number, and the offset and length of the permanent state.
LINEAR_HEADER, LINEAR_MAGIC = struct.Struct("<8s4xII"), b"nilmptws"
TPM_FILES = dict(zip(("2.0", "1.2"), firmware.TPM_FILES))
TIMEOUT_SECONDS = 120


def convert_state(vm: ForeignVm, variables: bytes, tpm: bytes) -> dict[str, bytes]:
    """Return the state by its names in `agent.guest_model.firmware`, from the volumes'
    contents.

    What cannot be converted is added to the VM's `left_out`.
    """
    state = {}
    if vm.has_uefi and (converted := _convert_variables(variables, get_variables_template(vm))):
        state[firmware.VARIABLES] = converted
    elif vm.has_uefi:
        vm.left_out.append("the UEFI variables (the backup has none that can be read)")
    if vm.tpm and (permanent := extract_tpm_state(tpm)):
        state[TPM_FILES[vm.tpm]] = permanent
        vm.warnings.append("The firmware differs, so BitLocker may ask for its recovery key.")
        if vm.tpm == "2.0" and not _can_load_tpm_state(permanent):
            vm.warnings.append(
                "This node's swtpm cannot load the TPM's state, so the VM may not start. To "
                f"discard the state, delete {firmware.TPM_FOLDER / vm.uuid}."
            )
    elif vm.tpm:
        vm.left_out.append("the state of the TPM (the backup has none that can be read)")
    return state


def extract_tpm_state(volume: bytes) -> bytes:
    """Return the permanent state in swtpm's linear file; empty if it has none."""
    magic, offset, length = LINEAR_HEADER.unpack_from(volume.ljust(LINEAR_HEADER.size, b"\0"))
    is_valid = magic == LINEAR_MAGIC and LINEAR_HEADER.size <= offset <= len(volume) - length
    return volume[offset : offset + length] if is_valid else b""


def _convert_variables(volume: bytes, template: Path) -> bytes:
    length, signature = VOLUME_HEADER.unpack_from(volume.ljust(VOLUME_HEADER.size, b"\0"))
    if signature != VOLUME_SIGNATURE or length > len(volume):
        return b""
    if length == template.stat().st_size:
        return volume[:length]
    # Debian has no firmware for the old format of 128 KiB, so the variables are copied one by one.
    with TemporaryDirectory(prefix="slipway-") as folder, suppress(CommandFailed):
        old, listed, new = (Path(folder, name) for name in ("old.fd", "list.json", "new.fd"))
        old.write_bytes(volume[:length])
        run(["virt-fw-vars", "--input", old, "--output-json", listed], timeout=TIMEOUT_SECONDS)
        run(["virt-fw-vars", "--input", template, "--set-json", listed, "--output", new])
        return new.read_bytes()
    return b""


def _can_load_tpm_state(permanent: bytes) -> bool:
    """Try a copy: a state that a later libtpms has written may not load."""
    with TemporaryDirectory(prefix="slipway-") as folder:
        Path(folder, Path(TPM_FILES["2.0"]).name).write_bytes(permanent)
        # swtpm loads the state, and exits because its client, an empty pipe, has disconnected.
        script = ': | swtpm chardev --tpm2 --fd 3 --flags not-need-init --tpmstate "dir=$1" 3<&0'
        return not run(
            ["sh", "-c", script, "sh", folder], check=False, timeout=TIMEOUT_SECONDS
        ).status


def choose_variables_path(vm: ForeignVm) -> Path:
    """Return a path for the UEFI variables. A file of a deleted or renamed VM is not reused."""
    names = (f"{vm.name}-{number}" if number > 1 else vm.name for number in count(1))
    return next(path for path in map(firmware.get_default_nvram_path, names) if not path.exists())


def plan_write_state(definition: Vm, read: Callable[[], Mapping[str, bytes]]) -> Command:
    """Plan to write the state that `read` returns by then. No existing file is replaced."""
    paths = firmware.state_files(definition)
    created: list[Path] = []

    def write() -> None:
        state = read()
        for name, content in state.items():
            # An interrupted import of the same backup may have left the same state.
            if paths[name].exists() and paths[name].read_bytes() != content:
                raise SlipwayError(
                    "this node has the firmware state of an earlier VM with the same UUID",
                    where=str(paths[name]),
                    hint="delete that file, or import a copy with a new identity: --as NAME",
                    code=ErrorCode.CONFLICT,
                )
        created.extend(paths[name] for name in state if not paths[name].exists())
        firmware.write_state(definition, state)

    def undo() -> None:
        for path in created:
            path.unlink(missing_ok=True)
            if path.is_relative_to(firmware.TPM_FOLDER):
                with suppress(OSError):
                    path.parent.rmdir()
                    path.parent.parent.rmdir()

    description = f"write the UEFI variables and the TPM state of {definition.name}"
    return replace(plan_described_call(write, description), undo_call=undo)
