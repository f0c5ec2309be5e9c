"""Query, enable and start systemd units over D-Bus."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from typing import Any

from agent.core.errors import FatalError, OperatorRequiredError, TransientError
from agent.core.wait import poll_until
from agent.node.system_bus import GetBus, retry_on_bus_error, system_bus

SERVICE = "org.freedesktop.systemd1"
# Emulated machines take minutes for what a real one does in seconds.
SETTLE_SECONDS = 300.0
CALL_SECONDS = 120
# A unit file in one of these states does not start at boot, but can be enabled.
NOT_ENABLED = frozenset({"disabled", "linked", "linked-runtime", "enabled-runtime"})


@dataclass(frozen=True)
class Unit:
    """The state of a systemd unit. `busy` is true while a job for it is queued or running."""

    name: str
    load_state: str
    active_state: str
    sub_state: str
    busy: bool

    @property
    def settled(self) -> bool:
        """Whether the unit is in a stable state, with no job pending."""
        return not self.busy and self.active_state in ("active", "inactive", "failed")

    def __str__(self) -> str:
        return f"{self.name} is {self.active_state} ({self.sub_state})"


class Systemd:
    """The system manager.

    Every method raises TransientError when it cannot be reached over the bus.
    """

    def __init__(self, bus: GetBus = system_bus) -> None:
        """`bus` returns the D-Bus connection to use."""
        self._bus = bus
        self._manager: Any = None

    def units(self, names: Sequence[str]) -> tuple[Unit, ...]:
        """Return the state of these units, in the same order.

        Raises FatalError if a unit is not installed, and OperatorRequiredError if one is masked.
        """
        with self._calls() as manager:
            rows = manager.ListUnitsByNames(list(names))
        units = tuple(Unit(row[0], row[2], row[3], row[4], row[7] != 0) for row in rows)
        for unit in units:
            if unit.load_state == "masked":
                raise OperatorRequiredError(
                    f"the unit {unit.name} is masked", hint=f"systemctl unmask {unit.name}"
                )
            if unit.load_state != "loaded":
                raise FatalError(
                    f"the unit {unit.name} cannot be used, it is {unit.load_state}",
                    hint="reinstall the package it belongs to",
                )
        return units

    def settle(self, names: Sequence[str]) -> tuple[Unit, ...]:
        """Wait up to SETTLE_SECONDS until all units are in a stable state, and return them."""

        def settled(units: tuple[Unit, ...]) -> bool:
            return all(unit.settled for unit in units)

        return poll_until(settled, lambda: self.units(names), SETTLE_SECONDS)

    def missing(self, names: Sequence[str]) -> tuple[str, ...]:
        """Return the reasons why the units are not all enabled and active.

        It waits for units that are starting, as they are at every boot.
        """
        inactive = [str(unit) for unit in self.settle(names) if unit.active_state != "active"]
        return (*inactive, *(f"{name} is not enabled" for name in self._not_enabled(names)))

    def bring_up(self, names: Sequence[str]) -> None:
        """Enable and start the units. All jobs are queued at once, and systemd orders them."""
        disabled = self._not_enabled(names)
        idle = [unit for unit in self.units(names) if unit.active_state != "active"]
        with self._calls() as manager:
            if disabled:
                manager.EnableUnitFiles(list(disabled), False, True, timeout=CALL_SECONDS)
                manager.Reload(timeout=CALL_SECONDS)
            for unit in idle:
                if unit.active_state == "failed":
                    manager.ResetFailedUnit(unit.name)
                manager.StartUnit(unit.name, "replace")

    def prove(self, names: Sequence[str]) -> None:
        """Wait for the units to become active. Raises TransientError, naming those that did not."""
        broken = [unit for unit in self.settle(names) if unit.active_state != "active"]
        if broken:
            raise TransientError(
                ", ".join(map(str, broken)),
                hint="journalctl -b " + " ".join(f"-u {unit.name}" for unit in broken),
            )

    def enabled(self, name: str) -> bool:
        """Return whether the unit is enabled."""
        with self._calls() as manager:
            return bool(manager.GetUnitFileState(name) == "enabled")

    def is_active(self, name: str) -> bool:
        """Return whether the unit is active; one that is still starting is not."""
        return self.units((name,))[0].active_state == "active"

    def restart(self, name: str) -> None:
        """Start or restart a unit without waiting for it."""
        with self._calls() as manager:
            manager.RestartUnit(name, "replace")

    def ending(self, name: str) -> str:
        """Return the result of the service's last run, such as "exit-code, status 7"."""
        with self._calls() as manager:
            unit = self._bus().get(SERVICE, manager.LoadUnit(name))
            service = unit[f"{SERVICE}.Service"]
            return f"{service.Result}, status {service.ExecMainStatus}"

    def _not_enabled(self, names: Sequence[str]) -> tuple[str, ...]:
        with self._calls() as manager:
            return tuple(name for name in names if manager.GetUnitFileState(name) in NOT_ENABLED)

    @contextmanager
    def _calls(self) -> Iterator[Any]:
        with retry_on_bus_error(SERVICE):
            self._manager = self._manager or self._bus().get(SERVICE)[f"{SERVICE}.Manager"]
            yield self._manager
