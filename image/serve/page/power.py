"""The web UI's buttons for servers with a BMC."""

from __future__ import annotations

import sqlite3
from dataclasses import dataclass

from image.serve.machines import Machine
from image.serve.page.buttons import ERASE_WARNING, INSTALL_AGAIN, apply_to_selected
from image.serve.rack.servers import Action, Server

INSTALL = "install"
LABELS = {
    INSTALL: "Install",
    "on": "Power on",
    "off": "Power off",
    "reset": "Reset",
    "locate": "Locator on",
    "unlocate": "Locator off",
}
ACTIONS: dict[str, Action] = {
    "on": lambda bmc: bmc.set_power(True),
    "off": lambda bmc: bmc.set_power(False),
    "reset": lambda bmc: bmc.reset(),
    "locate": lambda bmc: bmc.driver.set_locator(True),
    "unlocate": lambda bmc: bmc.driver.set_locator(False),
}
RESET_WARNING = "Its BMC cuts its power without a shutdown. Guests on it are killed."
INSTALL_WARNING = "It is installed on the disks that its answer file selects."


@dataclass(frozen=True)
class PowerRow:
    """A server with a BMC, and its record if it has ever booted from the netboot server."""

    server: Server
    machine: Machine | None

    @property
    def key(self) -> str:
        """Its value in a form. A choice is void once the server's state has changed."""
        state = self.machine.state if self.machine else "new"
        return f"{self.server.target.name} {self.server.power} {state}"

    @property
    def exact_key(self) -> str:
        """Its value in a confirmation, which is also void for another node or attempt."""
        return f"{self.key} {self.machine.exact_key}" if self.machine else self.key

    @property
    def erases(self) -> bool:
        """Whether an installation erases a node."""
        return bool(self.machine and self.machine.has_node)

    def get_label(self, button: str) -> str:
        """Return the text of a button."""
        return INSTALL_AGAIN if button == INSTALL and self.erases else LABELS[button]

    def list_buttons(self) -> list[str]:
        """Return the buttons that apply. A BMC that has not been verified gets none."""
        useless = {"on": ("on",), "off": ("off", "reset")}.get(self.server.power, tuple(LABELS))
        return [each for each in LABELS if each not in useless]

    def describe_risk(self, button: str) -> str:
        """Return what the user must confirm, or ""."""
        cuts = button in (INSTALL, "off", "reset") and self.server.power == "on"
        installs = (ERASE_WARNING if self.erases else INSTALL_WARNING) if button == INSTALL else ""
        return " ".join(filter(None, (RESET_WARNING if cuts else "", installs)))

    def approve(self, db: sqlite3.Connection, who: str) -> None:
        """Let the server install. The rack does not boot one that keeps its node."""
        if self.machine and self.erases:
            apply_to_selected(db, "retry", [self.machine], who)
        elif self.machine and self.machine.state == "held":
            apply_to_selected(db, "approve", [self.machine], who)
