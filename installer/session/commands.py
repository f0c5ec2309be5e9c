"""Execute the commands that front ends send to the session."""

from __future__ import annotations

import logging
from typing import Any

from agent.core.errors import SlipwayError
from installer.answers.places import FILE_NAME
from installer.answers.system import check_password
from installer.report.events import LOG
from installer.report.webhooks import mask, secrets_in
from installer.session import rescue
from installer.session.answer_file import answer_file
from installer.session.draft import value_at
from installer.session.protocol import (
    AnswerFile,
    Attach,
    Choose,
    Command,
    ImportKeys,
    Leave,
    Probe,
    Rescue,
    Retry,
    SendLog,
    Set,
    SetLanguage,
    SetPassword,
    Start,
    Sticks,
)
from installer.session.shared_state import SharedState

LOG_BYTES = 1 << 20
LOG_NAME = "slipway-installer.log"
log = logging.getLogger("installer")
Result = dict[str, Any]


def carry_out(session: SharedState, client: int, command: Command) -> Result:
    """Execute one command and return the result for its reply. Raises SlipwayError."""
    match command:
        case Attach():
            session.attach(client, command.name, command.console)
        case Set():
            _set(session, client, command)
        case SetPassword():
            _set_password(session, client, command)
        case SetLanguage():
            session.update(language=command.language)
        case Start() | Retry():
            session.order(command)
        case Leave():
            _leave(session, command)
        case Choose():
            _choose(session)
        case Probe():
            session.probe()
        case _:
            return _run_with_result(session, client, command)
    return {}


def _run_with_result(session: SharedState, client: int, command: Command) -> Result:
    match command:
        case ImportKeys():
            return _import_keys(session, client, command)
        case AnswerFile():
            return _answer_file(session, command)
        case Sticks():
            return {"sticks": session.machine.sticks()}
        case SendLog():
            return _send_log(session, command)
        case Rescue():
            return rescue.carry_out(session, command)
    raise SlipwayError(f"unknown command: {command.command}")


def _set(session: SharedState, client: int, command: Set) -> None:
    session.set(client, command)
    if command.path == ("global", "keyboard"):
        session.machine.set_keyboard(str(command.value))


def _set_password(session: SharedState, client: int, command: SetPassword) -> None:
    password = command.password.get_secret_value()
    check_password(password)
    hashed = session.machine.hash_password(password)
    session.set(client, Set(path=("global", "root-password-hashed"), value=hashed))


def _choose(session: SharedState) -> None:
    if session.state.stage not in ("failed", "rescue"):
        raise SlipwayError("the settings cannot be changed at this stage")
    if session.state.stage == "rescue":
        rescue.let_go(session)
    session.choose()


def _leave(session: SharedState, command: Leave) -> None:
    if session.state.stage == "rescue":
        try:
            rescue.let_go(session)
        except SlipwayError as error:
            # The reboot or power-off releases whatever is still in use.
            log.warning("%s", error)
    session.order(command)


def _import_keys(session: SharedState, client: int, command: ImportKeys) -> Result:
    path = ("global", "root-ssh-keys")
    added = session.machine.public_keys(command.source)
    existing = value_at(session.draft, path) or []
    session.set(client, Set(path=path, value=list(dict.fromkeys([*existing, *added]))))
    return {"keys": len(added)}


def _answer_file(session: SharedState, command: AnswerFile) -> Result:
    if session.inventory is None:
        raise SlipwayError("there are no settings to save: hardware detection has not finished")
    text = answer_file(session.draft, session.inventory)
    if command.device:
        session.machine.save(command.device, FILE_NAME, text.encode())
    return {"text": text}


def _send_log(session: SharedState, command: SendLog) -> Result:
    try:
        text = LOG.read_bytes()[-LOG_BYTES:].decode(errors="replace")
    except OSError as error:
        raise SlipwayError(f"cannot be read: {error.strerror}", where=str(LOG)) from None
    if session.outlook.answer:
        text = mask(text, secrets_in(session.outlook.answer))
    if command.device:
        session.machine.save(command.device, LOG_NAME, text.encode())
    elif command.url:
        session.machine.send(command.url, {"log": text})
    else:
        raise SlipwayError("enter a URL or select a USB drive")
    return {"bytes": len(text)}
