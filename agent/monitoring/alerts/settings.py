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

from agent.cluster.paths import SHARED_SECRET
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import ALERT_SETTINGS
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.monitoring.alerts import validators
from agent.monitoring.alerts.validators import Recipient, WebhookFormat
from agent.node.config import ALERTS

SECRET_FIELDS = ("smarthost_password", "webhook", "heartbeat")
SECRET_MASK = "********"
log = logging.getLogger(__name__)


def _unless_empty(check: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda value: value and check(value))


OptionalUrl = Annotated[str, _unless_empty(validators.check_url)]


class AlertSettings(BaseModel):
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
    sender: Annotated[str, _unless_empty(validators.check_sender)] = ""
    smarthost: Annotated[str, _unless_empty(validators.check_smarthost)] = ""
    smarthost_user: Annotated[str, _unless_empty(validators.check_user)] = ""
    smarthost_password: Annotated[str, _unless_empty(validators.check_password)] = ""
    smarthost_fingerprint: str = Field("", pattern=r"^([0-9A-Fa-f]{2}(:?[0-9A-Fa-f]{2}){31})?$")
    webhook: OptionalUrl = ""
    webhook_format: WebhookFormat = "auto"
    heartbeat: OptionalUrl = ""

    def shown(self) -> dict[str, object]:
        """Return the settings with their secrets masked."""
        hidden = {name: SECRET_MASK for name in SECRET_FIELDS if getattr(self, name)}
        return self.model_dump(mode="json") | hidden


def replace_setting(before: AlertSettings, name: str, value: object) -> AlertSettings:
    """Return validated settings with one value replaced. Raises SlipwayError."""
    try:
        return AlertSettings.model_validate(before.model_dump() | {name: value})
    except ValidationError as error:
        reasons = "; ".join(each["msg"] for each in error.errors(include_input=False))
        raise SlipwayError(
            f"invalid value for {name.replace('_', '-')}: {reasons}",
            code=ErrorCode.INVALID,
            field=name,
        ) from None


def parse(text: str | bytes) -> AlertSettings:
    """The settings in this JSON text. Raises SlipwayError when any of them is invalid."""
    settings, errors = parse_valid_settings(text)
    if errors:
        raise SlipwayError(f"the alert settings are invalid: {'; '.join(errors)}")
    return settings


def parse_valid_settings(text: str | bytes) -> tuple[AlertSettings, tuple[str, ...]]:
    """The valid settings in this JSON text, and an error for each of the others.

    One invalid value, or one invalid recipient, must not disable the other channels.
    """
    try:
        given = json.loads(text)
    except (ValueError, RecursionError):
        given = None
    if not isinstance(given, dict):
        return AlertSettings(), ("the text is not a JSON object",)
    try:
        return AlertSettings.model_validate(given), ()
    except ValidationError as error:
        invalid = {each["loc"]: each["msg"] for each in error.errors(include_input=False)}
    valid = {name: value for name, value in given.items() if (name,) not in invalid}
    if "mail" in valid:
        valid["mail"] = [
            x for index, x in enumerate(valid["mail"]) if ("mail", index) not in invalid
        ]
    errors = (f"{str(location[0]).replace('_', '-')}: {why}" for location, why in invalid.items())
    return AlertSettings.model_validate(valid), tuple(errors)


def load_settings_and_errors(path: Path = ALERTS) -> tuple[AlertSettings, tuple[str, ...]]:
    """This node's valid settings, and an error for each of the others. Raises OSError."""
    try:
        return parse_valid_settings(path.read_bytes())
    except FileNotFoundError:
        return AlertSettings(), ()


def load(path: Path = ALERTS) -> AlertSettings:
    """This node's settings; invalid ones have their defaults. Raises OSError."""
    settings, errors = load_settings_and_errors(path)
    if errors:
        log.warning("%s has invalid settings, which are ignored: %s", path, "; ".join(errors))
    return settings


def save(settings: AlertSettings, path: Path = ALERTS) -> None:
    """Write this node's settings file. Raises OSError."""
    write_atomically(path, settings.model_dump_json(indent=2) + "\n")


def sync_from_cluster(texts: Mapping[str, str], key: Fernet, path: Path = ALERTS) -> bool:
    """Copy the cluster's settings from the CIB records `texts` to this node's file.

    Returns False if the cluster has no settings that `key` decrypts. This also happens after a
    member is removed, because that rotates the key. Raises OSError.
    """
    shared = decrypt(texts, key)
    if shared is not None and (shared, ()) != load_settings_and_errors(path):
        save(shared, path)
    return shared is not None


def decrypt(texts: Mapping[str, str], key: Fernet) -> AlertSettings | None:
    """Return the cluster's settings, or None if they are missing or encrypted with another key."""
    try:
        return parse_valid_settings(key.decrypt((ALERT_SETTINGS.read(texts) or "").encode()))[0]
    except InvalidToken:
        return None


def publish(shared: RecordStore, settings: AlertSettings, key: Fernet) -> None:
    """Overwrite the cluster's settings. Raises SlipwayError."""
    ALERT_SETTINGS.write(shared, encrypt(settings, key))


def publish_own(shared: RecordStore, seen: Mapping[str, str], key: Fernet) -> None:
    """Give this node's settings to a cluster that had none in the records `seen`.

    A change that was committed since then is kept. Raises SlipwayError, OSError.
    """
    ALERT_SETTINGS.compare_and_swap(shared, seen, encrypt(load(), key))


def encrypt(settings: AlertSettings, key: Fernet) -> str:
    """Return the text of the cluster's record for these settings."""
    return key.encrypt(settings.model_dump_json().encode()).decode()


def derive_cluster_key(path: Path = SHARED_SECRET) -> Fernet:
    """Derive the encryption key from the secret that only members have. Raises OSError."""
    digest = hashlib.sha256(b"slipway alerts " + path.read_bytes()).digest()
    return Fernet(base64.urlsafe_b64encode(digest))
