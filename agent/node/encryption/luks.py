"""Create a LUKS2 container, change its keys, and open it. Each function raises CommandFailed."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable
from typing import Any

from agent.core.errors import CommandFailed, ErrorCode, SlipwayError
from agent.core.files import expose_as_file
from agent.core.process import run
from agent.node.encryption.keyring import Keyring
from agent.node.encryption.names import HEADER_KIB, format_mapping_name
from agent.node.encryption.recovery import is_generated

# The default has 12 kB for JSON, and a token with the TPM and two Tang servers has 6.5 kB.
METADATA_SIZE = "256k"
# A random key needs no stretching. The limit for a chosen one lets the initrd open it.
RANDOM_KEY_OPTIONS = ("--pbkdf=pbkdf2", "--pbkdf-force-iterations=1000")
CHOSEN_KEY_OPTIONS = ("--pbkdf=argon2id", "--pbkdf-memory=131072", "--iter-time=1000")
WRONG_KEY = 2
# The initrd reads only this token.
TOKEN_ID = "0"
JWE_FIELDS = ("protected", "encrypted_key", "iv", "ciphertext", "tag")


def create_container(device: str, uuid: str, label: str, sector_bytes: int, keys: Keyring) -> None:
    """Erase the device, and format it with the keyring's keys."""
    identity = (f"--uuid={uuid}", f"--label={label}", f"--sector-size={sector_bytes}")
    layout = (f"--luks2-metadata-size={METADATA_SIZE}", f"--offset={HEADER_KIB * 2}")
    options = ("--type=luks2", "--cipher=aes-xts-plain64", "--key-size=512", *RANDOM_KEY_OPTIONS)
    _cryptsetup("luksFormat", *identity, *layout, *options, device, key=keys.node_keys[0])
    add_keys(device, keys)


def add_keys(device: str, keys: Keyring) -> tuple[str, str]:
    """Add the keyring's keys and token, where they are missing, and return the keys' slots.

    No key is removed, so the function can be interrupted at any point. Raises SlipwayError if no
    node key opens the container.
    """
    node_key, recovery_key = keys.node_keys[0], keys.recovery_key.get_secret_value()
    known = next((key for key in keys.node_keys if find_slot(device, key)), None)
    if known is None:
        raise SlipwayError(
            "no key of this node opens the container", where=device, code=ErrorCode.CONFLICT
        )
    node_slot = _add_key(device, known, node_key, RANDOM_KEY_OPTIONS)
    # cryptsetup then tries this slot before the slow one of the recovery key.
    run(["cryptsetup", "config", "--priority=prefer", f"--key-slot={node_slot}", device])
    options = RANDOM_KEY_OPTIONS if is_generated(recovery_key) else CHOSEN_KEY_OPTIONS
    recovery_slot = _add_key(device, node_key, recovery_key, options)
    if keys.jwe:
        jwe = dict(zip(JWE_FIELDS, keys.jwe.split("."), strict=True))
        # `network` tells the initrd to configure the network. Clevis ignores it.
        token = {"type": "clevis", "keyslots": [node_slot], "jwe": jwe}
        text = json.dumps(token | {"network": bool(keys.policy.tang)})
        replacing = (f"--token-id={TOKEN_ID}", "--token-replace")
        run(["cryptsetup", "token", "import", *replacing, device], input=text)
    return node_slot, recovery_slot


def take_over(device: str, recovery_key: str, label: str, keys: Keyring) -> None:
    """Replace the keys and the label of another installation's container with this node's.

    It can be interrupted and repeated. Raises SlipwayError if no key opens the container.
    """
    if not any(find_slot(device, key) for key in keys.node_keys):
        if not find_slot(device, recovery_key):
            message = "the recovery key does not open the container"
            raise SlipwayError(message, where=device, code=ErrorCode.INVALID)
        _add_key(device, recovery_key, keys.node_keys[0], RANDOM_KEY_OPTIONS)
    slots = add_keys(device, keys)
    run(["cryptsetup", "config", f"--label={label}", device])
    remove_other_keys(device, keys, slots)


def _add_key(device: str, known: str, new: str, options: tuple[str, ...]) -> str:
    if slot := find_slot(device, new):
        return slot
    with expose_as_file(new) as path:
        _cryptsetup("luksAddKey", *options, device, path, key=known)
    if slot := find_slot(device, new):
        return slot
    raise SlipwayError("the container does not accept the key that was added", where=device)


def remove_other_keys(device: str, keys: Keyring, kept: Iterable[str]) -> None:
    """Erase all key slots except `kept`, and the token if the policy has none."""
    header = _read_header(device)
    if not keys.jwe and TOKEN_ID in header["tokens"]:
        run(["cryptsetup", "token", "remove", f"--token-id={TOKEN_ID}", device])
    for slot in sorted(set(header["keyslots"]).difference(kept)):
        # cryptsetup verifies that this key opens another slot.
        _cryptsetup("luksKillSlot", device, slot, key=keys.node_keys[0])


def list_slots(device: str) -> list[str]:
    """Return the numbers of the key slots that are in use."""
    return list(_read_header(device)["keyslots"])


def find_slot(device: str, key: str, only: str = "") -> str:
    """Return the number of the slot that the key opens, or "". `only` is the one slot to try."""
    chosen = [f"--key-slot={only}"] if only else []
    try:
        output = _cryptsetup("open", "--test-passphrase", "--verbose", *chosen, device, key=key)
    except CommandFailed as error:
        if error.status == WRONG_KEY:
            return ""
        raise
    return "".join(re.findall(r"^Key slot (\d+) unlocked", output, re.MULTILINE))


def read_token(device: str) -> tuple[str, str]:
    """Return the JWE of the container's Clevis token and its key slot; both are "" without one."""
    token = _read_header(device)["tokens"].get(TOKEN_ID, {})
    if token.get("type") != "clevis" or not token["keyslots"]:
        return "", ""
    return ".".join(token["jwe"].get(name, "") for name in JWE_FIELDS), token["keyslots"][0]


def open_container(device: str, uuid: str, keys: Iterable[str]) -> bool:
    """Map the container with the first key that fits, and return whether one did."""
    for key in keys:
        try:
            _cryptsetup("open", "--allow-discards", device, format_mapping_name(uuid), key=key)
            return True
        except CommandFailed as error:
            if error.status != WRONG_KEY:
                raise
    return False


def close_container(mapping: str) -> None:
    """Remove a mapping, given by its name or path. This fails if it is in use."""
    run(["cryptsetup", "close", mapping])


def _read_header(device: str) -> dict[str, Any]:
    dumped = run(["cryptsetup", "luksDump", "--dump-json-metadata", device]).stdout
    header: dict[str, Any] = json.loads(dumped)
    return header


def _cryptsetup(action: str, *arguments: str, key: str) -> str:
    return run(["cryptsetup", action, "--batch-mode", "--key-file=-", *arguments], input=key).stdout
