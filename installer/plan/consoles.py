"""The kernel parameters for the screen and the serial console that a node inherits."""

from __future__ import annotations

from collections.abc import Sequence

from installer.inventory.model import NOMODESET, SERIAL_CONSOLE_PREFIX, Inventory


def inherit_console_parameters(inventory: Inventory, requested: Sequence[str]) -> tuple[str, ...]:
    """Return the live system's parameters, which precede those that the answer file requests.

    Linux uses only the first serial console on its command line, so a requested one replaces the
    inherited one. The requested console then comes last, which makes it the main console.
    """
    serial = any(word.startswith(SERIAL_CONSOLE_PREFIX) for word in requested)
    consoles = (
        x for x in inventory.consoles if not (serial and x.startswith(SERIAL_CONSOLE_PREFIX))
    )
    return (*([NOMODESET] if inventory.nomodeset else []), *consoles)
