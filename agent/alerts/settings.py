"""Notification settings, which are the same on every member.

Each node has them in a file. A cluster also keeps them in the CIB, encrypted with a key derived
from Corosync's, because Pacemaker logs every change of the CIB.
"""

from __future__ import annotations

import base64
import hashlib
import json
import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Annotated

from cryptography.fernet import Fernet, InvalidToken
from pydantic import AfterValidator, BaseModel, ConfigDict, Field, ValidationError

from agent.alerts import fields
from agent.alerts.fields import Recipient, WebhookFormat
from agent.cluster.network.csync2 import SHARED_SECRET
from agent.cluster.trust.records import Texts
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.node.config import ALERTS

TEXT = "alerts-settings"
SECRETS = ("smarthost_password", "webhook", "heartbeat")
HIDDEN = "********"
log = logging.getLogger(__name__)


def _unless_empty(check: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda value: value and check(value))


WebAddress = Annotated[str, _unless_empty(fields.check_url)]


class Settings(BaseModel):
    """Notification settings. An empty string disables a setting.

    Attributes:
        mail: The recipients. "root" is an alias in /etc/aliases.
        sender: The sender address of mail.
        smarthost: HOST or HOST:PORT of the mail relay.
        smarthost_fingerprint: The SHA-256 fingerprint of the relay's certificate.
        webhook: The URL that receives each notification.
        heartbeat: The URL that is requested while no alert is critical.
    """

    model_config = ConfigDict(frozen=True, extra="ignore", hide_input_in_errors=True)

    mail: tuple[Recipient, ...] = ("root",)
    sender: Annotated[str, _unless_empty(fields.check_sender)] = ""
    smarthost: Annotated[str, _unless_empty(fields.check_smarthost)] = ""
    smarthost_user: Annotated[str, _unless_empty(fields.check_user)] = ""
    smarthost_password: Annotated[str, _unless_empty(fields.check_password)] = ""
    smarthost_fingerprint: str = Field("", pattern=r"^([0-9A-Fa-f]{2}(:?[0-9A-Fa-f]{2}){31})?$")
    webhook: WebAddress = ""
    webhook_format: WebhookFormat = "auto"
    heartbeat: WebAddress = ""

    def shown(self) -> dict[str, object]:
        """Return the settings with their secrets masked."""
        hidden = {name: HIDDEN for name in SECRETS if getattr(self, name)}
        return self.model_dump(mode="json") | hidden


def parse(text: str | bytes) -> Settings:
    """The settings in this JSON text. Raises SlipwayError when any of them is invalid."""
    settings, errors = salvage(text)
    if errors:
        raise SlipwayError(f"the alert settings are invalid: {'; '.join(errors)}")
    return settings


def salvage(text: str | bytes) -> tuple[Settings, tuple[str, ...]]:
    """The valid settings in this JSON text, and an error for each of the others.

    One invalid value, or one invalid recipient, must not disable the other channels.
    """
    try:
        given = json.loads(text)
    except (ValueError, RecursionError):
        given = None
    if not isinstance(given, dict):
        return Settings(), ("the text is not a JSON object",)
    try:
        return Settings.model_validate(given), ()
    except ValidationError as error:
        invalid = {each["loc"]: each["msg"] for each in error.errors(include_input=False)}
    valid = {name: value for name, value in given.items() if (name,) not in invalid}
    if "mail" in valid:
        valid["mail"] = [
            x for index, x in enumerate(valid["mail"]) if ("mail", index) not in invalid
        ]
    errors = (f"{str(location[0]).replace('_', '-')}: {why}" for location, why in invalid.items())
    return Settings.model_validate(valid), tuple(errors)


def read(path: Path = ALERTS) -> tuple[Settings, tuple[str, ...]]:
    """This node's valid settings, and an error for each of the others. Raises OSError."""
    try:
        return salvage(path.read_bytes())
    except FileNotFoundError:
        return Settings(), ()


def load(path: Path = ALERTS) -> Settings:
    """This node's settings; invalid ones have their defaults. Raises OSError."""
    settings, errors = read(path)
    if errors:
        log.warning("%s has invalid settings, which are ignored: %s", path, "; ".join(errors))
    return settings


def save(settings: Settings, path: Path = ALERTS) -> None:
    """Write this node's settings file. Raises OSError."""
    write_atomically(path, settings.model_dump_json(indent=2) + "\n", mode=0o600)


def agree(texts: Mapping[str, str], key: Fernet, path: Path = ALERTS) -> bool:
    """Copy the cluster's settings from the CIB records `texts` to this node's file.

    Returns False if the cluster has no settings that `key` decrypts. This also happens after a
    member is removed, because that rotates the key. Raises OSError.
    """
    shared = decrypt(texts, key)
    if shared is not None and (shared, ()) != read(path):
        save(shared, path)
    return shared is not None


def decrypt(texts: Mapping[str, str], key: Fernet) -> Settings | None:
    """Return the cluster's settings, or None if they are missing or encrypted with another key."""
    try:
        return salvage(key.decrypt(texts.get(TEXT, "").encode()))[0]
    except InvalidToken:
        return None


def publish(shared: Texts, settings: Settings, key: Fernet) -> None:
    """Overwrite the cluster's settings. Raises SlipwayError."""
    shared.replace(TEXT, _encrypt(settings, key))


def update_cluster(
    shared: Texts, change: Callable[[Settings], Settings], key: Fernet, path: Path = ALERTS
) -> Settings:
    """Change the cluster's settings without losing a concurrent change, and return the result.

    Where the cluster has none, this node's are the starting point. Raises SlipwayError, OSError.
    """
    while True:
        texts = shared.texts()
        changed = change(decrypt(texts, key) or load(path))
        if shared.compare_and_swap(TEXT, texts.get(TEXT), _encrypt(changed, key)):
            return changed


def _encrypt(settings: Settings, key: Fernet) -> str:
    return key.encrypt(settings.model_dump_json().encode()).decode()


def cluster_key(path: Path = SHARED_SECRET) -> Fernet:
    """Derive the encryption key from the secret that only members have. Raises OSError."""
    digest = hashlib.sha256(b"slipway alerts " + path.read_bytes()).digest()
    return Fernet(base64.urlsafe_b64encode(digest))
