"""Tells NetworkManager to use profiles, and keeps its checkpoint."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from typing import Any

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError, TransientError
from agent.core.process import run
from agent.node.system_bus import retry_on_bus_error, system_bus

SERVICE = "org.freedesktop.NetworkManager"
# NM_CHECKPOINT_CREATE_FLAG_DELETE_NEW_CONNECTIONS. The flag for new devices would stop new guests.
DELETE_NEW_PROFILES = 0x02
ACTIVATION_SECONDS = 60
NMCLI = ("nmcli", "--wait", str(ACTIVATION_SECONDS))


def check_profile(name: str, text: str) -> None:
    """Raise SlipwayError for a profile that NetworkManager would silently ignore."""
    try:
        run(["nmcli", "--offline", "connection", "modify", "connection.id", name], input=text)
    except CommandFailed as error:
        message = f"NetworkManager refuses the settings of {name}: {error.output}"
        raise SlipwayError(message, code=ErrorCode.INVALID) from None


def reload_profiles() -> None:
    """Read the profiles' files again. Raises CommandFailed."""
    run([*NMCLI, "connection", "reload"])


def activate(name: str, uuid: str, *, restart: bool) -> None:
    """Change an interface in place if possible, because a restart releases its ports."""
    active = run([*NMCLI, "--get-values", "UUID", "connection", "show", "--active"]).stdout
    if (
        restart
        or uuid not in active
        or run([*NMCLI, "device", "reapply", name], check=False).status
    ):
        run([*NMCLI, "connection", "up", "uuid", uuid])


def deactivate(uuid: str) -> None:
    """Take down a profile's interface, if it is up."""
    run([*NMCLI, "connection", "down", "uuid", uuid], check=False)


def create_checkpoint(names: Iterable[str], seconds: int) -> str:
    """Have NetworkManager restore these interfaces after a time. Raises TransientError."""
    # Without any device, the checkpoint would cover the guests' ports too.
    devices = []
    for name in {"lo", *names}:
        with suppress(TransientError):
            devices.append(_call("GetDeviceByIpIface", name))
    return str(_call("CheckpointCreate", devices, seconds, DELETE_NEW_PROFILES))


def extend_checkpoint(path: str, seconds: int) -> None:
    """Restart a checkpoint's timeout. Raises TransientError if the checkpoint is gone."""
    _call("CheckpointAdjustRollbackTimeout", path, seconds)


def destroy_checkpoint(path: str) -> bool:
    """Forget a checkpoint, and return whether it still existed."""
    with suppress(TransientError):
        _call("CheckpointDestroy", path)
        return True
    return False


def _call(method: str, *arguments: object) -> Any:
    with retry_on_bus_error("NetworkManager"):
        return getattr(system_bus().get(SERVICE), method)(*arguments)
