"""The kernel parameters for the screen and the serial console that a node inherits."""

from __future__ import annotations

from collections.abc import Sequence

from installer.inventory.model import NOMODESET, SERIAL_CONSOLE, Inventory


def inherit_console_parameters(inventory: Inventory, requested: Sequence[str]) -> tuple[str, ...]:
    """The live system's parameters, to be followed by those that the answer file requests.

    Linux uses only the first serial console that it is given, so a requested one replaces the
    inherited one. It comes last then, which makes it the main console.
    """
    serial = any(word.startswith(SERIAL_CONSOLE) for word in requested)
    consoles = (x for x in inventory.consoles if not (serial and x.startswith(SERIAL_CONSOLE)))
    return (*([NOMODESET] if inventory.nomodeset else []), *consoles)
