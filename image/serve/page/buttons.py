"""The web UI's buttons: their labels, confirmations and actions."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from image.serve import machines
from image.serve.machines import Machine, MachineNotFoundError
from image.serve.states import Command, list_allowed_commands

Button = Command | Literal["forget"]

# Retry has its own words where a disk is erased.
LABELS: dict[Button, str] = {
    "approve": "Approve",
    "retry": "Retry",
    "hold": "Hold",
    "forget": "Forget",
}
INSTALL_AGAIN = "Install again"
ERASE_WARNING = (
    "The disks that its answer file selects are erased: the node, its guests and their data."
)
INSTALLING_WARNING = (
    "It is being installed, and begins again when it restarts. If this installation goes on or "
    "ends after all, that counts."
)
FORGET_WARNING = (
    "Its name is free then. If it starts from the network again, it is a new machine, and may be "
    "installed as one; a node on its disks stays."
)


@dataclass(frozen=True)
class Confirmation:
    """A confirmation of an action on a machine. `disks` are as its installer reported them."""

    machine: Machine
    label: str
    text: str
    disks: Sequence[str]


def label(button: Button, machine: Machine) -> str:
    """Return the button's label for this machine."""
    return INSTALL_AGAIN if button == "retry" and machine.has_node else LABELS[button]


def is_applicable(button: Button, machine: Machine) -> bool:
    """Return whether the button applies to a machine in this state."""
    if button == "forget":
        return machine.state != "installing"
    return button in list_allowed_commands(machine.state)


def list_required_confirmations(
    db: sqlite3.Connection,
    button: Button,
    chosen: Sequence[Machine],
    more: Mapping[int, str] | None = None,
) -> tuple[Confirmation, ...]:
    """Return a confirmation for each machine, if any needs one. `more` has warnings by ID."""
    texts = [f"{_text(button, x)} {(more or {}).get(x.id, '')}".strip() for x in chosen]
    if not any(texts):
        return ()
    return tuple(
        Confirmation(machine, label(button, machine), text, _disks(db, machine))
        for machine, text in zip(chosen, texts, strict=True)
    )


def apply_button(db: sqlite3.Connection, button: Button, machine: Machine, who: str) -> Machine:
    """Apply the button to one machine, and return the updated record. Raises states.Refused."""
    if button == "forget":
        machines.delete_machine(db, machine)
        return machine
    return machines.apply_transition(db, machine, button, f"{button} was pressed, at {who}")


def apply_to_selected(
    db: sqlite3.Connection, button: Button, chosen: Sequence[Machine], who: str
) -> set[int]:
    """Apply the button to each machine whose state has not changed, and return their IDs."""
    applied = set()
    for shown in chosen:
        try:
            machine = machines.read_machine(db, shown.id)
        except MachineNotFoundError:
            continue
        if machine.state != shown.state:
            continue
        moved = apply_button(db, button, machine, who)
        if button == "retry" and machine.has_node:
            machines.record_erase_confirmation(
                db, moved, f"what is on its disks was given up, at {who}"
            )
        applied.add(machine.id)
    return applied


def _text(button: Button, machine: Machine) -> str:
    if button == "forget":
        return FORGET_WARNING
    if button != "retry":
        return ""
    if machine.has_node:
        return ERASE_WARNING
    return INSTALLING_WARNING if machine.state == "installing" else ""


def _disks(db: sqlite3.Connection, machine: Machine) -> tuple[str, ...]:
    disks = (machines.read_installer_host_report(db, machine) or {}).get("disks")
    return tuple(_disk(x) for x in disks if isinstance(x, dict)) if isinstance(disks, list) else ()


def _disk(posted: dict[str, object]) -> str:
    size = posted.get("size_bytes")
    parts = [posted.get("name"), posted.get("model"), posted.get("serial")]
    if isinstance(size, int) and size.bit_length() <= 64:
        parts.insert(1, f"{size / 10**9:.0f} GB")
    if posted.get("node"):
        parts.append("with a node")
    return " ".join(str(part) for part in parts if part)
