"""The node's keys, which are kept on its encrypted root file system for root alone."""

from __future__ import annotations

import json
import secrets
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from pydantic import SecretStr, ValidationError

from agent.core import schema_version
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.model import Model
from agent.core.operation import Secret
from agent.node.encryption import clevis
from agent.node.encryption.names import SEALED_RECOVERY_KEY
from agent.node.encryption.policy import UnlockPolicy
from agent.node.encryption.recovery import encrypt_recovery_key, generate_recovery_key

PATH = SEALED_RECOVERY_KEY.with_name("keys.json")
LOCK = Path("/run/slipway/encryption.lock")
MAX_FORMER_KEYS = 16


class Keyring(Model):
    """The contents of the file.

    Attributes:
        label: The label of the root's containers, and the prefix of all others' labels.
        node_key: The random key that opens every container of the node.
        jwe: The node key, sealed for the policy; empty if a passphrase unlocks the node.
        certificate: The certificate for which the recovery key is encrypted, or "".
        sealed_recovery_key: The recovery key, encrypted for that certificate.
        former_keys: Earlier node keys, newest first, for disks that have missed a rotation.
    """

    label: str
    policy: UnlockPolicy
    node_key: Secret
    jwe: str
    recovery_key: Secret
    certificate: str = ""
    sealed_recovery_key: str = ""
    former_keys: tuple[Secret, ...] = ()

    @property
    def node_keys(self) -> tuple[str, ...]:
        """The current node key, followed by the former ones."""
        return tuple(key.get_secret_value() for key in (self.node_key, *self.former_keys))

    def rebind(self, policy: UnlockPolicy) -> Keyring:
        """Return a keyring with a new node key, sealed for this policy. Raises ClevisError.

        The key changes because a copy of an old header still holds the old token.
        """
        key = _generate_node_key()
        former = (self.node_key, *self.former_keys)[:MAX_FORMER_KEYS]
        sealed = {"node_key": SecretStr(key), "jwe": clevis.seal(key, policy)}
        return self.model_copy(update={"policy": policy, "former_keys": former, **sealed})

    def replace_recovery_key(self, key: SecretStr | None, certificate: str) -> Keyring:
        """Return a keyring with this recovery key, or a random one. Raises SlipwayError."""
        text = key.get_secret_value() if key else generate_recovery_key()
        sealed = encrypt_recovery_key(text, certificate) if certificate else ""
        values = {"certificate": certificate, "sealed_recovery_key": sealed}
        return self.model_copy(update={"recovery_key": SecretStr(text), **values})


def create_keyring(
    label: str, policy: UnlockPolicy, recovery_key: SecretStr | None, certificate: str
) -> Keyring:
    """Generate and seal the keys of a new node. Raises SlipwayError."""
    key = _generate_node_key()
    keyring = Keyring(
        label=label,
        policy=policy,
        node_key=SecretStr(key),
        jwe=clevis.seal(key, policy),
        recovery_key=SecretStr(""),
    )
    return keyring.replace_recovery_key(recovery_key, certificate)


def _generate_node_key() -> str:
    return secrets.token_hex(32)


def is_encrypted() -> bool:
    """Return whether this node's disks are encrypted. Any user may call this."""
    return PATH.parent.exists()


def load() -> Keyring:
    """Read the file. Raises SlipwayError or OSError."""
    if not is_encrypted():
        raise SlipwayError(
            "this node's disks are not encrypted",
            hint="Encryption is chosen at installation, with [disk-setup.encryption].",
            code=ErrorCode.CONFLICT,
        )
    try:
        values = schema_version.strip_schema_version(json.loads(PATH.read_bytes()), PATH)
        return Keyring.model_validate(values)
    except (ValueError, ValidationError, AttributeError):
        # The parser's message could quote a key.
        raise SlipwayError("the file with the node's keys is damaged", where=str(PATH)) from None


def save(keyring: Keyring, root: Path = Path("/")) -> None:
    """Write the file, and the sealed recovery key beside it. Raises OSError."""
    path, sealed = (root / each.relative_to("/") for each in (PATH, SEALED_RECOVERY_KEY))
    path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
    write_atomically(path, keyring.model_dump_json(indent=2) + "\n")
    if keyring.sealed_recovery_key:
        write_atomically(sealed, keyring.sealed_recovery_key, mode=0o644)
    else:
        sealed.unlink(missing_ok=True)


@contextmanager
def lock_keyring() -> Iterator[Keyring]:
    """Yield the keyring, while no other process changes it or a container."""
    with file_lock(LOCK):
        yield load()
