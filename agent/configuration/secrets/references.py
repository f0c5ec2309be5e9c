"""Replaces the secrets in plain data with references for the records, and back."""

from __future__ import annotations

import re
import uuid
from typing import Any

from pydantic import SecretStr

from agent.configuration.secrets import files
from agent.configuration.secrets.transfer import fetch_secrets
from agent.configuration.values import list_secrets, map_secrets
from agent.core.errors import TransientError

REFERENCE_KEY = "$secret"


class StoredSecret(SecretStr):
    """A secret that is loaded only when its value is needed."""

    def __init__(self, secret_id: str) -> None:
        super().__init__("")
        self.secret_id = secret_id

    def get_secret_value(self) -> str:
        """Return the value. Raises SlipwayError or OSError."""
        found = fetch_secrets([self.secret_id])
        if self.secret_id not in found:
            raise TransientError(
                "a secret of the configuration is neither on this node nor on an online member",
                hint="Start the other members, or set the secret again.",
            )
        return found[self.secret_id]

    def __eq__(self, other: object) -> bool:
        """Compare without asking other members, so that a lost secret can be replaced."""
        if not isinstance(other, SecretStr):
            return False
        if isinstance(other, StoredSecret) and other.secret_id == self.secret_id:
            return True
        value = _peek(self)
        return value is not None and value == _peek(other)

    def __hash__(self) -> int:
        return hash(REFERENCE_KEY)

    def __len__(self) -> int:
        return len(self.get_secret_value())

    def __bool__(self) -> bool:
        """Empty secrets are not stored."""
        return True

    def _display(self) -> str:
        return "**********"


def resolve_references(stored: Any) -> Any:
    """Return a stored value as plain data."""
    if isinstance(stored, list):
        return [resolve_references(each) for each in stored]
    if not isinstance(stored, dict):
        return stored
    if len(stored) == 1 and re.match(files.ID_PATTERN, str(stored.get(REFERENCE_KEY))):
        return StoredSecret(stored[REFERENCE_KEY])
    return {key: resolve_references(each) for key, each in stored.items()}


def list_references(stored: Any) -> set[str]:
    """Return the IDs of the secrets in a stored value."""
    found = list_secrets(resolve_references(stored))
    return {each.secret_id for each in found if isinstance(each, StoredSecret)}


def make_references(data: Any, previous: Any, new_secrets: dict[str, str]) -> Any:
    """Return plain data in its stored form, and add the secrets to be saved to `new_secrets`.

    A secret that the stored value `previous` has as well keeps its ID.
    """

    def refer(secret: SecretStr) -> object:
        if isinstance(secret, StoredSecret):
            return {REFERENCE_KEY: secret.secret_id}
        if not (value := secret.get_secret_value()):
            return ""
        known = files.read_secrets(sorted(list_references(previous))) | new_secrets
        secret_id = next((key for key, each in known.items() if each == value), None)
        if secret_id is None:
            secret_id = uuid.uuid4().hex
            new_secrets[secret_id] = value
        return {REFERENCE_KEY: secret_id}

    return map_secrets(data, refer)


def _peek(secret: SecretStr) -> str | None:
    if isinstance(secret, StoredSecret):
        return files.read_secrets([secret.secret_id]).get(secret.secret_id)
    return secret.get_secret_value()
