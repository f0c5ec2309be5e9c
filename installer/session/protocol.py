"""The protocol between front ends and the engine: JSON lines over the engine's socket.

A front end sends commands and receives a reply to each. After its first command it also receives
every change of the state. docs/interfaces.md describes the messages.
"""

from __future__ import annotations

import json
from typing import Annotated, Any, Literal

from pydantic import Field, SecretStr, TypeAdapter

from agent.core.model import Model
from installer.plan.model import PlannedDisk
from installer.rescue.plan import InstalledSystem

# The word that the user types to confirm erasing the disks. It is not translated.
CONFIRMATION_WORD = "erase"
# "looking": searching for an answer file. "choosing": the user is editing the draft. "rescue": the
# user is repairing an installed system. "leaving": rebooting or powering off.
SessionStage = Literal[
    "looking", "choosing", "installing", "failed", "installed", "rescue", "leaving"
]
Language = Literal["en", "de"]


class AttachFrontEnd(Model):
    """Register a front end. This is its first command.

    Attributes:
        name: Identifies this front end to the users of the others.
        console: The device that it draws on, if any. The engine stops writing log lines there.
    """

    command: Literal["attach"] = "attach"
    name: str = Field(max_length=64)
    console: str = Field("", max_length=32)


class SetDraftValue(Model):
    """Set one key of the draft, or remove it if the value is None.

    Attributes:
        version: The version of the state that the user was looking at.
    """

    command: Literal["set"] = "set"
    path: tuple[str, ...] = Field(min_length=1, max_length=8)
    value: Any = None
    version: int = 0


class SetPassword(Model):
    """Set the root password. The draft stores only its hash."""

    command: Literal["set-password"] = "set-password"
    password: SecretStr


class SetLanguage(Model):
    """Change the language of all front ends."""

    command: Literal["set-language"] = "set-language"
    language: Language


class ProbeHardware(Model):
    """Detect the server's hardware again."""

    command: Literal["probe"] = "probe"


class ImportSshKeys(Model):
    """Add a user's public SSH keys from GitHub ("gh:NAME") or GitLab ("gl:NAME")."""

    command: Literal["import-keys"] = "import-keys"
    source: str = Field(max_length=100)


class StartInstallation(Model):
    """Start the installation.

    Attributes:
        confirmation: The word that the user typed.
        digest: Identifies the plan that the user reviewed.
    """

    command: Literal["start"] = "start"
    confirmation: str
    digest: str


class RetryInstallation(Model):
    """Retry a failed installation, from the failed step or from the beginning."""

    command: Literal["retry"] = "retry"
    begin: Literal["failed", "beginning"] = "failed"


class LoadOfferedAnswer(Model):
    """Replace the draft with the answer file of the server in the state's `offer`."""

    command: Literal["load-offer"] = "load-offer"


class ReturnToSettings(Model):
    """Return from a failure or from rescue mode to editing the draft."""

    command: Literal["choose"] = "choose"


class ExportAnswerFile(Model):
    """Return the draft as an answer file, in the reply's `text`.

    Attributes:
        device: If given, the file is also saved to this USB drive partition.
    """

    command: Literal["answer-file"] = "answer-file"
    device: str = ""


class ListUsbDrives(Model):
    """List the USB drive partitions that files can be saved to, in the reply's `sticks`."""

    command: Literal["sticks"] = "sticks"


class SendLog(Model):
    """POST the log to a URL, or save it to a USB drive partition."""

    command: Literal["send-log"] = "send-log"
    url: str = ""
    device: str = ""


class RebootOrPowerOff(Model):
    """End the session by rebooting or powering off the server."""

    command: Literal["leave"] = "leave"
    mode: Literal["reboot", "power-off"]


class RescueCommand(Model):
    """Find, mount, repair or unmount an installed system.

    Attributes:
        system: The system's index in the state's `systems`.
        password: The new root password; with "find", a recovery key for encrypted disks.
    """

    command: Literal["rescue"] = "rescue"
    action: Literal["find", "mount", "boot-loader", "password", "release"]
    system: int = Field(0, ge=0)
    password: SecretStr = SecretStr("")


Command = Annotated[
    AttachFrontEnd
    | SetDraftValue
    | SetPassword
    | SetLanguage
    | ProbeHardware
    | ImportSshKeys
    | StartInstallation
    | RetryInstallation
    | LoadOfferedAnswer
    | ReturnToSettings
    | ExportAnswerFile
    | ListUsbDrives
    | SendLog
    | RebootOrPowerOff
    | RescueCommand,
    Field(discriminator="command"),
]
COMMAND_ADAPTER: TypeAdapter[Command] = TypeAdapter(Command)


class CommandRequest(Model):
    """One line from a front end. The reply repeats its `id`."""

    id: int = 0
    command: Command


class CommandReply(Model):
    """The response to one command: a result or an error."""

    id: int
    result: dict[str, Any] = {}
    error: str = ""


class FieldProblem(Model):
    """A validation error in the draft.

    Attributes:
        given: The value is present but invalid, rather than missing.
    """

    path: tuple[str | int, ...]
    message: str
    given: bool


class DraftChange(Model):
    """The latest change to the draft.

    Attributes:
        by: The name of the front end that made the change.
        over: The change overwrote another that its user had not seen yet.
    """

    path: tuple[str, ...]
    by: str
    over: bool = False


class PlanView(Model):
    """The current plan, prepared for display.

    Attributes:
        erased: One line for each disk that will be erased.
        address: The URL of the installed node's web UI.
    """

    digest: str
    text: str
    erased: tuple[str, ...]
    address: str


class ProgressStep(Model):
    """One installation step and its relative weight in the progress bar."""

    text: str
    weight: int


class InstallationFailure(Model):
    """Why the installation failed. `retry` is true if the failed step can be retried."""

    message: str
    where: str = ""
    hint: str = ""
    step: str = ""
    retry: bool = False


class OfferedAnswer(Model):
    """An answer server that the network names. `source` says how, such as "DHCP option 250"."""

    source: str
    url: str


class SshCredentials(Model):
    """The SSH credentials of the live system."""

    user: str
    password: str


class SessionState(Model):
    """The session state that front ends display.

    Attributes:
        version: Increases with every change to the draft.
        checked: The draft version that `problems` and `plan` belong to.
        attended: The installer is waiting for, or driven by, a user.
        disks: The planned use of every disk.
        disks_problem: Why the disks cannot be planned.
        plan_problem: Why a valid draft cannot be planned.
        busy: Describes a running rescue operation.
        found: The search for installed systems has finished.
        locked: The encrypted devices that the search could not unlock.
    """

    version: int = 0
    checked: int = 0
    stage: SessionStage = "looking"
    attended: bool = False
    language: Language = "en"
    draft: dict[str, Any] = {}
    problems: tuple[FieldProblem, ...] = ()
    changed: DraftChange | None = None
    disks: tuple[PlannedDisk, ...] = ()
    disks_problem: str = ""
    plan: PlanView | None = None
    plan_problem: str = ""
    steps: tuple[ProgressStep, ...] = ()
    failure: InstallationFailure | None = None
    address: str = ""
    access: SshCredentials | None = None
    offer: OfferedAnswer | None = None
    busy: str = ""
    systems: tuple[InstalledSystem, ...] = ()
    found: bool = False
    locked: tuple[str, ...] = ()


def encode_command(number: int, command: Command) -> bytes:
    """Encode a command as a front end sends it, with its secrets in clear text."""
    content = command.model_dump(mode="json")
    for name, value in command:
        if hasattr(value, "get_secret_value"):
            content[name] = value.get_secret_value()
    return json.dumps({"id": number, "command": content}).encode() + b"\n"
