"""Tries what a mounted share permits. Only its server knows, so modes and options prove nothing."""

from __future__ import annotations

import errno
import shutil
from contextlib import suppress
from pathlib import Path
from tempfile import NamedTemporaryFile

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.core.progress import warn
from agent.node.hypervisor import AS_QEMU_USER, QEMU_USER

NO_DISKS = "If it is only for backups or ISO images, add --no-disks."
# For each type of share, what lets root write to it.
WRITE_HINTS = {
    "nfs": "On the server, export it with the options rw and no_root_squash.",
    "smb": "On the server, give the account write access to the share.",
    "cephfs": "Give the Ceph client the permission rw, without root_squash.",
}
ENTER_HINT = "On the server, let all users enter its directory: chmod o+x DIRECTORY."


def check_share(name: str, kind: str, folder: Path, *, for_disks: bool) -> None:
    """Raise SlipwayError if a share cannot hold disks, or without `for_disks`, nothing at all."""
    can_enter = _succeeds_as_qemu("test", "-x", folder)
    try:
        is_usable, failure = _is_new_file_usable(folder), None
    except OSError as error:
        is_usable, failure = False, error
    if not for_disks and (can_enter or not failure):
        if failure:
            warn(f"the storage {name} cannot take backups or uploads: {failure.strerror}")
        elif not can_enter:
            warn(f"VMs cannot use ISO images on the storage {name}. {ENTER_HINT}")
        return
    if failure:
        cause = f"root cannot write to it ({failure.strerror})"
        is_full = failure.errno in (errno.ENOSPC, errno.EDQUOT)
        hint = "Free some space on the server." if is_full else WRITE_HINTS[kind]
    elif not can_enter:
        cause, hint = f"QEMU's user {QEMU_USER} cannot enter it", ENTER_HINT
    elif not is_usable:
        cause = f"root cannot give a file to QEMU's user {QEMU_USER}, as with root squashing"
        hint = WRITE_HINTS[kind]
    else:
        return
    raise SlipwayError(
        f"the share cannot hold {'disks' if for_disks else 'anything'}, because {cause}",
        where=f"storage {name}",
        hint=f"{hint} {NO_DISKS}" if for_disks else hint,
        code=ErrorCode.INVALID,
    )


def _is_new_file_usable(folder: Path) -> bool:
    """Create a private file as root, and write to it as QEMU's user. Raises OSError."""
    with NamedTemporaryFile(dir=folder, prefix=".slipway-probe-") as file:
        Path(file.name).write_bytes(b"root")
        # libvirt also ignores this failure, as a server may map all users to one account.
        with suppress(OSError):
            shutil.chown(file.name, QEMU_USER, QEMU_USER)
        return _succeeds_as_qemu("tee", "--append", file.name)


def _succeeds_as_qemu(*argv: str | Path) -> bool:
    return run([*AS_QEMU_USER, *argv], input="qemu", check=False).status == 0
