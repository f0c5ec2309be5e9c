"""A VM's firmware state: its UEFI variables and the state of its emulated TPM.

Both are secrets. This module is the only place that knows their files, and packs them for backups
and for other nodes. Where they are written follows from the definition, never from an archive.
"""

from __future__ import annotations

import io
import tarfile
from collections.abc import Mapping
from pathlib import Path
from uuid import UUID

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.guest_model.parts import DeviceKind
from agent.guest_model.vm import Vm

VARIABLES_FOLDER = Path("/var/lib/libvirt/qemu/nvram")
TPM_FOLDER = Path("/var/lib/libvirt/swtpm")
# The names in an archive. swtpm replaces its file by a rename, so a reader sees all of it.
VARIABLES = "uefi-variables"
TPM_FILES = ("tpm2/tpm2-00.permall", "tpm1.2/tpm-00.permall")
# OVMF's variables have 528 KiB, a TPM's state less than 200 KiB.
MAX_BYTES = 16 * 2**20


def has_uefi_or_tpm_state(vm: Vm) -> bool:
    """Return whether the VM has UEFI variables or an emulated TPM."""
    return bool(vm.parts_of(DeviceKind.UEFI_VARIABLES, DeviceKind.TPM_STATE))


def get_default_nvram_path(name: str) -> Path:
    """Return the file in which libvirt keeps a VM's UEFI variables unless told otherwise."""
    return VARIABLES_FOLDER / f"{name}_VARS.fd"


def state_files(vm: Vm) -> dict[str, Path]:
    """Return where the VM's state belongs on a node, by the names in an archive."""
    files = {}
    for part in vm.parts_of(DeviceKind.UEFI_VARIABLES):
        if part.source is None:
            files[VARIABLES] = get_default_nvram_path(vm.name)
        elif part.source.path:
            files[VARIABLES] = Path(part.source.path)
    if vm.parts_of(DeviceKind.TPM_STATE):
        try:
            folder = TPM_FOLDER / str(UUID(vm.uuid))
        except ValueError:
            raise SlipwayError(f"the VM {vm.name} has a TPM but no valid UUID") from None
        files |= {name: folder / name for name in TPM_FILES}
    return files


def read_state(vm: Vm) -> dict[str, bytes]:
    """Return the state on this node; empty if the VM never started here. Raises OSError."""
    return {name: path.read_bytes() for name, path in state_files(vm).items() if path.is_file()}


def write_state(vm: Vm, state: Mapping[str, bytes]) -> None:
    """Replace those files of a stopped VM that the state has. Raises OSError.

    They belong to root; libvirt gives them to QEMU and swtpm when it starts the VM.
    """
    for name, path in state_files(vm).items():
        if name not in state:
            continue
        if name in TPM_FILES:
            # swtpm's user must be able to pass through, whatever the caller's umask is.
            for folder in (TPM_FOLDER, path.parent.parent):
                folder.mkdir(parents=True, exist_ok=True)
                folder.chmod(0o711)
            path.parent.mkdir(mode=0o700, exist_ok=True)
        write_atomically(path, state[name])


def pack(state: Mapping[str, bytes]) -> bytes:
    """Return a tar archive of a state. Equal states give equal archives."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w", format=tarfile.USTAR_FORMAT) as archive:
        for name, content in sorted(state.items()):
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(content), 0o600
            archive.addfile(member, io.BytesIO(content))
    return stream.getvalue()


def unpack(packed: bytes) -> dict[str, bytes]:
    """Return the state in an archive. Raises SlipwayError if it holds anything else."""
    state = {}
    try:
        with tarfile.open(fileobj=io.BytesIO(packed), mode="r:") as archive:
            for member in archive:
                known = member.name in (VARIABLES, *TPM_FILES) and member.name not in state
                plain = member.isreg() and member.size <= MAX_BYTES
                content = archive.extractfile(member) if known and plain else None
                if content is None:
                    raise tarfile.TarError(f"unexpected member {member.name!r}")
                state[member.name] = content.read()
    except tarfile.TarError as error:
        raise SlipwayError(f"the archive of UEFI and TPM state is damaged: {error}") from None
    return state
