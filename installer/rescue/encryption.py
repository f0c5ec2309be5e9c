"""Unlock and lock the encrypted disks of installed systems in rescue mode."""

from __future__ import annotations

import logging
from contextlib import suppress

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.node.encryption import clevis, luks
from agent.node.encryption.devices import list_containers

log = logging.getLogger("installer")


def unlock_containers(recovery_key: str) -> tuple[str, ...]:
    """Open each container with this key, or else with its token. Return those that stay locked."""
    unsealed: dict[str, str] = {}
    locked = []
    for container in list_containers():
        try:
            if container.mapping:
                continue
            key = recovery_key or _unseal(container.device, unsealed)
            if key and luks.open_container(container.device, container.uuid, [key]):
                continue
        except SlipwayError as error:
            log.warning("%s", error)
        locked.append(container.device)
    run(["udevadm", "settle"], check=False)
    return tuple(locked)


def _unseal(device: str, known: dict[str, str]) -> str:
    """The containers of a node share their token, so each token is tried once."""
    jwe, _slot = luks.read_token(device)
    if jwe and jwe not in known:
        known[jwe] = ""
        known[jwe] = clevis.unseal(jwe)
    return known.get(jwe, "")


def lock_containers() -> None:
    """Close every container that is not in use."""
    for container in list_containers():
        if container.mapping:
            with suppress(SlipwayError):
                luks.close_container(container.mapping)
