"""Execute the commands that front ends send to the session."""

from __future__ import annotations

import logging
from typing import Any

from agent.core.errors import SlipwayError
from installer.answers.locations import ANSWER_FILE_NAME
from installer.answers.system import check_password
from installer.report.events import LOG_PATH
from installer.report.webhooks import find_secrets, mask_secrets
from installer.session import rescue
from installer.session.answer_file import format_answer_file
from installer.session.draft import value_at
from installer.session.protocol import (
    AttachFrontEnd,
    Command,
    ExportAnswerFile,
    ImportSshKeys,
    ListUsbDrives,
    LoadOfferedAnswer,
    ProbeHardware,
    RebootOrPowerOff,
    RescueCommand,
    RetryInstallation,
    ReturnToSettings,
    SendLog,
    SetDraftValue,
    SetLanguage,
    SetPassword,
    StartInstallation,
)
from installer.session.shared_state import SharedState

MAX_LOG_BYTES = 1 << 20
LOG_NAME = "slipway-installer.log"
log = logging.getLogger("installer")
Result = dict[str, Any]


def execute_command(session: SharedState, client: int, command: Command) -> Result:
    """Execute one command and return the result for its reply. Raises SlipwayError."""
    match command:
        case AttachFrontEnd():
            session.attach(client, command.name, command.console)
        case SetDraftValue():
            _set(session, client, command)
        case SetPassword():
            _set_password(session, client, command)
        case SetLanguage():
            session.update(language=command.language)
        case StartInstallation() | RetryInstallation() | LoadOfferedAnswer():
            session.order(command)
        case RebootOrPowerOff():
            _leave(session, command)
        case ReturnToSettings():
            _choose(session)
        case ProbeHardware():
            session.probe()
        case _:
            return _run_with_result(session, client, command)
    return {}


def _run_with_result(session: SharedState, client: int, command: Command) -> Result:
    match command:
        case ImportSshKeys():
            return _import_keys(session, client, command)
        case ExportAnswerFile():
            return _answer_file(session, command)
        case ListUsbDrives():
            return {"sticks": session.machine.sticks()}
        case SendLog():
            return _send_log(session, command)
        case RescueCommand():
            return rescue.execute_rescue_command(session, command)
    raise SlipwayError(f"unknown command: {command.command}")


def _set(session: SharedState, client: int, command: SetDraftValue) -> None:
    session.set(client, command)
    if command.path == ("global", "keyboard"):
        session.machine.set_keyboard(str(command.value))


def _set_password(session: SharedState, client: int, command: SetPassword) -> None:
    password = command.password.get_secret_value()
    check_password(password)
    hashed = session.machine.hash_password(password)
    session.set(client, SetDraftValue(path=("global", "root-password-hashed"), value=hashed))


def _choose(session: SharedState) -> None:
    if session.state.stage not in ("failed", "rescue"):
        raise SlipwayError("the settings cannot be changed at this stage")
    if session.state.stage == "rescue":
        rescue.unmount_rescued_system(session)
    session.choose()


def _leave(session: SharedState, command: RebootOrPowerOff) -> None:
    if session.state.stage == "rescue":
        try:
            rescue.unmount_rescued_system(session)
        except SlipwayError as error:
            # The reboot or power-off releases whatever is still in use.
            log.warning("%s", error)
    session.order(command)


def _import_keys(session: SharedState, client: int, command: ImportSshKeys) -> Result:
    path = ("global", "root-ssh-keys")
    added = session.machine.public_keys(command.source)
    existing = value_at(session.draft, path) or []
    session.set(client, SetDraftValue(path=path, value=list(dict.fromkeys([*existing, *added]))))
    return {"keys": len(added)}


def _answer_file(session: SharedState, command: ExportAnswerFile) -> Result:
    if session.inventory is None:
        raise SlipwayError("there are no settings to save: hardware detection has not finished")
    text = format_answer_file(session.draft, session.inventory)
    if command.device:
        session.machine.save(command.device, ANSWER_FILE_NAME, text.encode())
    return {"text": text, "saved": bool(command.device)}


def _send_log(session: SharedState, command: SendLog) -> Result:
    try:
        text = LOG_PATH.read_bytes()[-MAX_LOG_BYTES:].decode(errors="replace")
    except OSError as error:
        raise SlipwayError(f"cannot be read: {error.strerror}", where=str(LOG_PATH)) from None
    if session.outlook.answer:
        text = mask_secrets(text, find_secrets(session.outlook.answer))
    if command.device:
        session.machine.save(command.device, LOG_NAME, text.encode())
    elif command.url:
        session.machine.send(command.url, {"log": text})
    else:
        raise SlipwayError("enter a URL or select a USB drive")
    return {"bytes": len(text)}
