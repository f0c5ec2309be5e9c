"""Execute a session's rescue commands."""

from __future__ import annotations

from typing import Any

from agent.core.errors import SlipwayError
from installer.answers.system import check_password
from installer.rescue import execute
from installer.rescue.encryption import unlock_containers
from installer.rescue.plan import (
    InstalledSystem,
    RootCandidate,
    find_root_candidates,
    plan_mount,
    plan_storage_activation,
    plan_unlocked_activation,
)
from installer.session.protocol import RescueCommand
from installer.session.shared_state import SharedState


def execute_rescue_command(session: SharedState, command: RescueCommand) -> dict[str, Any]:
    """Execute a rescue command and return the result for its reply. Raises SlipwayError."""
    if session.state.stage not in ("choosing", "failed", "rescue"):
        raise SlipwayError("rescue mode is not available at this stage")
    match command.action:
        case "find":
            return _find(session, command.password.get_secret_value())
        case "mount":
            return _mount(session, command.system)
        case "boot-loader":
            _require_mounted(session)
            return {"said": "; ".join(execute.reinstall_boot_loader())}
        case "password":
            return _set_password(session, command.password.get_secret_value())
    unmount_rescued_system(session)
    return {}


def _find(session: SharedState, recovery_key: str) -> dict[str, Any]:
    session.update(stage="rescue", busy="scanning for installed systems ...", found=False)
    try:
        execute.unmount_system()
        for action in plan_storage_activation(session.probe()):
            execute.execute_action(action)
        session.update(locked=unlock_containers(recovery_key))
        for action in plan_unlocked_activation(execute.list_block_devices()):
            execute.execute_action(action)
        mount_point = str(execute.MOUNT_POINT)
        found = list(
            execute.find_installed_systems(
                find_root_candidates(
                    execute.list_block_devices(), execute.list_datasets(), mount_point
                )
            )
        )
        session.update(systems=tuple(system for _candidate, system in found), found=True)
    finally:
        session.update(busy="")
    return {}


def _mount(session: SharedState, number: int) -> dict[str, Any]:
    systems = session.state.systems
    if number >= len(systems):
        raise SlipwayError("the system is not in the list: scan for installed systems again")
    if any(system.place for system in systems):
        raise SlipwayError("another system is mounted: unmount it first")
    system = systems[number]
    mount_point = str(execute.MOUNT_POINT)
    roots = find_root_candidates(execute.list_block_devices(), execute.list_datasets(), mount_point)
    candidate = next((x for x in roots if _matches(x, system)), None)
    if candidate is None:
        raise SlipwayError(
            "the device no longer exists: scan for installed systems again", where=system.device
        )
    for action in plan_mount(candidate):
        execute.execute_action(action)
    mounted = system.model_copy(update={"place": mount_point})
    session.update(systems=(*systems[:number], mounted, *systems[number + 1 :]))
    return {}


def _matches(candidate: RootCandidate, system: InstalledSystem) -> bool:
    return (candidate.device, ",".join(candidate.options)) == (system.device, system.options)


def _require_mounted(session: SharedState) -> InstalledSystem:
    for system in session.state.systems:
        if system.place:
            return system
    raise SlipwayError("mount a system first")


def _set_password(session: SharedState, password: str) -> dict[str, Any]:
    system = _require_mounted(session)
    check_password(password)
    execute.set_root_password(password)
    return {"said": f"the root password was changed in {system.name}"}


def unmount_rescued_system(session: SharedState) -> None:
    """Unmount the installed system and deactivate its storage. Raises SlipwayError."""
    execute.unmount_and_deactivate_storage()
    session.update(systems=(), found=False, locked=())
