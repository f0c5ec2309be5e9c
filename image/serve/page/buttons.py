"""The web UI's buttons: their labels, confirmations and actions."""

from __future__ import annotations

import sqlite3
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Literal

from image.serve import machines
from image.serve.machines import Machine, MachineNotFoundError, format_node_count
from image.serve.states import Command, list_allowed_commands, would_erase

Button = Command | Literal["forget"]

# Retry has its own words where a disk is erased.
LABELS: dict[Button, str] = {
    "approve": "Approve",
    "retry": "Retry",
    "hold": "Hold",
    "keep": "Keep",
    "forget": "Forget",
}
INSTALL_AGAIN, KEEP_NODE = "Install again", "Keep node"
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
    """What a button does to one machine. `disks` are as its installer reported them."""

    machine: Machine
    erases: bool
    text: str
    disks: Sequence[str]


def label(button: Button, machine: Machine) -> str:
    """Return the button's label for this machine."""
    if button == "retry" and machine.has_node:
        return INSTALL_AGAIN
    return KEEP_NODE if button == "keep" else LABELS[button]


def format_action(plain: str, erased: int) -> str:
    """Return the title and the button of a question: `plain`, unless nodes are erased."""
    return f"{INSTALL_AGAIN} and erase {format_node_count(erased)}" if erased else plain


def erases(button: Button, machine: Machine) -> bool:
    """Return whether the button lets the installer erase a node on this machine."""
    return button != "forget" and would_erase(machine, button)


def is_applicable(button: Button, machine: Machine) -> bool:
    """Return whether the button applies to a machine in this state."""
    if button == "forget":
        return machine.state != "installing"
    return button in list_allowed_commands(machine)


def list_required_confirmations(
    db: sqlite3.Connection,
    button: Button,
    chosen: Sequence[Machine],
    more: Mapping[int, str] | None = None,
) -> tuple[Confirmation, ...]:
    """Return a confirmation for each machine, if any needs one. `more` has warnings by ID.

    The nodes that are erased come first.
    """
    chosen = sorted(chosen, key=lambda machine: not erases(button, machine))
    texts = [f"{_text(button, x)} {(more or {}).get(x.id, '')}".strip() for x in chosen]
    if not any(texts):
        return ()
    return tuple(
        Confirmation(machine, erases(button, machine), text, _disks(db, machine))
        for machine, text in zip(chosen, texts, strict=True)
    )


def apply_button(
    db: sqlite3.Connection, button: Button, machine: Machine, who: str, *, erase: bool = False
) -> None:
    """Apply the button to one machine. `erase` confirms an erasure.

    Raises states.TransitionRefusedError.
    """
    if button == "forget":
        machines.delete_machine(db, machine)
        return
    done = "erasing its node was confirmed" if erases(button, machine) else f"{button} was pressed"
    machines.apply_transition(db, machine, button, f"{done}, at {who}", erase=erase)


def apply_to_selected(
    db: sqlite3.Connection, button: Button, chosen: Sequence[Machine], who: str
) -> set[int]:
    """Apply a confirmed button to each machine that is still as shown, and return their IDs."""
    applied = set()
    for shown in chosen:
        try:
            machine = machines.read_machine(db, shown.id)
        except MachineNotFoundError:
            continue
        if machine.exact_key == shown.exact_key and is_applicable(button, machine):
            apply_button(db, button, machine, who, erase=erases(button, shown))
            applied.add(machine.id)
    return applied


def _text(button: Button, machine: Machine) -> str:
    if button == "forget":
        return FORGET_WARNING
    if erases(button, machine):
        return ERASE_WARNING
    return INSTALLING_WARNING if (button, machine.state) == ("retry", "installing") else ""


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
