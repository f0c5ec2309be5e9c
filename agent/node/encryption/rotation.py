"""Replace the keys of all containers, so that an interruption at any point locks nobody out."""

from __future__ import annotations

from collections.abc import Callable, Sequence

from agent.core.errors import SlipwayError
from agent.core.progress import report_output, warn
from agent.node.encryption import keyring, luks
from agent.node.encryption.devices import Container
from agent.node.encryption.keyring import Keyring


def replace_keys(
    containers: Sequence[Container], keys: Keyring, publish: Callable[[], object]
) -> None:
    """Store the new keyring, add its keys to the containers, and only then erase their other keys.

    `publish` copies the sealed recovery key to where the administrator finds it. Raises
    SlipwayError or OSError; a repetition completes the work.
    """
    keyring.save(keys)
    slots = {}
    for container in containers:
        report_output(f"{container.device}: adding the new keys")
        try:
            slots[container.device] = luks.add_keys(container.device, keys)
        except SlipwayError as error:
            if container.mapping:
                raise
            # A locked disk is not in use. It may be broken, or have been replaced long ago.
            warn(f"{container.device} is locked, and keeps its old keys: {error.message}")
    publish()
    for device, kept in slots.items():
        report_output(f"{device}: erasing the old keys")
        luks.remove_other_keys(device, keys, kept)
