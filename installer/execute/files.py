"""Write files, the machine ID and SSH host keys to the target."""

from __future__ import annotations

import os
from collections.abc import Iterable
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.process import run
from installer.plan.model import PlannedFile
from installer.report.webhook_payload import NodeIdentity

DIRECTORY_MODE = 0o755
PRIVATE_DIRECTORY_MODE = 0o700
# Bits that let anyone but the owner read, write or run.
GROUP_AND_OTHER_BITS = 0o077


def write_files(files: Iterable[PlannedFile], target: Path) -> None:
    """Write the files to the target, replacing each atomically.

    Missing directories are created with the file's owner. They are private if the file is private.

    Raises:
        SlipwayError: A path leaves the target, cannot be written, or has an unknown owner.
    """
    for file in files:
        try:
            _write(file, _resolve_in_target(file.path, target), _owner(file.owner, target))
        except OSError as error:
            raise SlipwayError(
                "the file cannot be written", where=file.path, hint=error.strerror
            ) from error


def write_root_only_executable(content: bytes, path: str, target: Path) -> None:
    """Write an executable that only root can access. Raises SlipwayError."""
    _write_private(content, path, target, 0o700)


def write_secret(content: str, path: str, target: Path) -> None:
    """Write a file that only root can read. Raises SlipwayError."""
    _write_private(content.encode(), path, target, 0o600)


def _write_private(content: bytes, path: str, target: Path, mode: int) -> None:
    try:
        file = _resolve_in_target(path, target)
        _make_directory(file.parent, PRIVATE_DIRECTORY_MODE, (0, 0))
        file.touch(mode=mode)
        file.write_bytes(content)
    except OSError as error:
        raise SlipwayError("the file cannot be written", where=path, hint=error.strerror) from error


def generate_node_identity(target: Path) -> None:
    """Generate a new machine ID and new SSH host keys. Raises CommandFailed."""
    # systemd would reuse an existing D-Bus machine ID. D-Bus links to the new ID at boot.
    for machine_id in ("etc/machine-id", "var/lib/dbus/machine-id"):
        (target / machine_id).unlink(missing_ok=True)
    run(["systemd-machine-id-setup", f"--root={target}"])
    for key in (target / "etc/ssh").glob("ssh_host_*_key*"):
        key.unlink()
    run(["ssh-keygen", "-A", "-f", target])


def read_node_identity(target: Path) -> NodeIdentity:
    """Read the machine ID and the SSH host keys. Unreadable values are empty."""
    keys = sorted((target / "etc/ssh").glob("ssh_host_*_key.pub"))
    return NodeIdentity(
        _read_line(target / "etc/machine-id"),
        {key.name.split("_")[2]: _read_line(key) for key in keys},
    )


def _read_line(path: Path) -> str:
    try:
        return path.read_text().strip()
    except OSError:
        return ""


def _resolve_in_target(path: str, target: Path) -> Path:
    """Return the path in the target. Its last part is not resolved, because it is replaced."""
    root = target.resolve()
    relative = Path(path.lstrip("/"))
    folder = (root / relative.parent).resolve()
    if not relative.name or ".." in relative.parts or not folder.is_relative_to(root):
        raise SlipwayError("the file would be outside of the target", where=path)
    return folder / relative.name


def _owner(name: str, target: Path) -> tuple[int, int]:
    """Return the UID and GID of an account in the target."""
    if name == "root":
        return 0, 0
    for line in (target / "etc/passwd").read_text().splitlines():
        account = line.split(":")
        if account[0] == name:
            return int(account[2]), int(account[3])
    raise SlipwayError(f"the node has no account {name}")


def _write(file: PlannedFile, path: Path, owner: tuple[int, int]) -> None:
    mode = int(file.mode, 8)
    folder_mode = DIRECTORY_MODE if mode & GROUP_AND_OTHER_BITS else PRIVATE_DIRECTORY_MODE
    _make_directory(path.parent, folder_mode, owner)
    new = path.with_name(f".{path.name}.new")
    new.unlink(missing_ok=True)
    if file.link_target:
        new.symlink_to(file.link_target)
    else:
        descriptor = os.open(new, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with open(descriptor, "w", encoding="utf-8") as stream:
            stream.write(file.content)
        new.chmod(mode)
    os.chown(new, *owner, follow_symlinks=False)
    new.replace(path)


def _make_directory(folder: Path, mode: int, owner: tuple[int, int]) -> None:
    if folder.is_dir():
        return
    _make_directory(folder.parent, mode, owner)
    folder.mkdir()
    os.chown(folder, *owner)
    # The umask would restrict a mode that is passed to mkdir.
    folder.chmod(mode)
