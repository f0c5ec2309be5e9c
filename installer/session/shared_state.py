"""The draft and the state that any number of front ends change concurrently.

Commands arrive on many threads. A lock serializes their changes, and slow work runs outside it.
The last write wins: every change gets a version and is published to all front ends.
"""

from __future__ import annotations

import threading
from collections.abc import Callable
from queue import SimpleQueue

from agent.core.errors import SlipwayError
from installer.inventory.model import SERIAL_CONSOLE_PREFIX, Inventory
from installer.session.defaults import make_default_draft, make_default_network
from installer.session.draft import (
    Document,
    add_default_console_parameter,
    mask_draft_secrets,
    restore_secrets,
    value_at,
    with_value,
)
from installer.session.host import LiveHost
from installer.session.preview import InstallationPreview
from installer.session.protocol import (
    CONFIRMATION_WORD,
    DraftChange,
    InstallationFailure,
    LoadOfferedAnswer,
    RebootOrPowerOff,
    RetryInstallation,
    SessionStage,
    SessionState,
    SetDraftValue,
    StartInstallation,
)

# A request that the engine executes. Orders are queued and run one at a time.
EngineOrder = StartInstallation | RetryInstallation | LoadOfferedAnswer | RebootOrPowerOff
# The stage that an order begins, unless that is "installing".
ORDER_STAGES: dict[str, SessionStage] = {"load-offer": "looking", "leave": "leaving"}


class SharedState:
    """The data of a session, which commands and the engine modify.

    Args:
        machine: The server that is being installed.
        publish: Sends a topic and its JSON text to all front ends.
    """

    def __init__(self, machine: LiveHost, publish: Callable[[str, str], None]) -> None:
        self.machine = machine
        self.orders: SimpleQueue[EngineOrder] = SimpleQueue()
        self.inventory: Inventory | None = None
        self.outlook = InstallationPreview()
        self.draft: Document = {}
        self._publish = publish
        self._state = SessionState()
        self._lock = threading.RLock()
        self._changed = threading.Condition(self._lock)
        self._front_ends: dict[int, tuple[str, str]] = {}
        self._versions: dict[tuple[str, ...], int] = {}
        self._default_network: object = None

    @property
    def state(self) -> SessionState:
        """The state that front ends currently see."""
        return self._state

    # Front ends call the following methods.

    def attach(self, client: int, name: str, console: str) -> None:
        """Record a front end's name and the console that it draws on."""
        with self._lock:
            self._front_ends[client] = name, console

    def gone(self, client: int) -> None:
        """Remove a front end that has disconnected. The session continues."""
        with self._lock:
            self._front_ends.pop(client, None)

    def consoles(self) -> frozenset[str]:
        """Return the consoles that front ends draw on."""
        with self._lock:
            names = {console for _, console in self._front_ends.values() if console}
        # The kernel's tty0 is whichever virtual terminal is in the foreground.
        screens = {"tty0"} if any(name[3:].isdigit() for name in names) else set()
        return frozenset(names | screens)

    def set(self, client: int, command: SetDraftValue) -> None:
        """Set one key of the draft and publish the change."""
        with self._lock:
            if self._state.stage != "choosing":
                raise SlipwayError("the settings cannot be changed at this stage")
            version = self._state.version + 1
            over = self._versions.get(command.path, 0) > command.version > 0
            by = self._front_ends.get(client, ("", ""))[0]
            self._versions[command.path] = version
            value = restore_secrets(command.value, value_at(self.draft, command.path))
            self.draft = with_value(self.draft, command.path, value)
            if serial := self._find_serial_console(client):
                self.draft = add_default_console_parameter(self.draft, serial)
            self.update(
                version=version,
                draft=mask_draft_secrets(self.draft),
                changed=DraftChange(path=command.path, by=by, over=over),
                plan=None,
                plan_problem="",
            )
            self._changed.notify_all()

    def _find_serial_console(self, client: int) -> str | None:
        """Return the kernel parameter of this front end's serial console, if it is on one."""
        parameter = f"console={self._front_ends.get(client, ('', ''))[1]}"
        if self.inventory is None or not parameter.startswith(SERIAL_CONSOLE_PREFIX):
            return None
        return next((x for x in self.inventory.consoles if x.partition(",")[0] == parameter), None)

    def order(self, order: EngineOrder) -> None:
        """Queue an order for the engine. Raises SlipwayError if the stage does not allow it."""
        with self._lock:
            self._check_order(order)
            self.orders.put(order)
            # Changing the stage now rejects the same order from a second front end.
            self.update(stage=ORDER_STAGES.get(order.command, "installing"), failure=None)

    def _check_order(self, order: EngineOrder) -> None:
        state = self._state
        if not state.attended:
            raise SlipwayError("the installer is running unattended and accepts no orders")
        if isinstance(order, RetryInstallation) and not (state.stage == "failed" and state.failure):
            raise SlipwayError("there is no failed installation to retry")
        if isinstance(order, RebootOrPowerOff) and state.stage in ("installing", "leaving"):
            raise SlipwayError("an installation or a shutdown is in progress")
        if isinstance(order, LoadOfferedAnswer) and not (state.stage == "choosing" and state.offer):
            raise SlipwayError("no answer file is offered at this stage")
        if isinstance(order, StartInstallation):
            if state.stage != "choosing" or state.plan is None:
                raise SlipwayError(state.plan_problem or "there is no plan yet")
            if order.confirmation != CONFIRMATION_WORD:
                raise SlipwayError(f'to start, type "{CONFIRMATION_WORD}"')
            if order.digest != state.plan.digest:
                raise SlipwayError("the plan has changed: review it and confirm again")

    # The engine calls the following methods.

    def update(self, **values: object) -> None:
        """Update the state and publish it to all front ends."""
        with self._lock:
            self._state = self._state.model_copy(update=values)
            self._publish("state", self._state.model_dump_json())

    def choose(self, draft: Document | None = None) -> None:
        """Let users edit the settings, starting from `draft` or else from the current draft."""
        with self._lock:
            if draft:
                self.draft, self._default_network = draft, None
                self.update(version=self._state.version + 1, plan=None, plan_problem="")
            self.update(
                stage="choosing", attended=True, failure=None, draft=mask_draft_secrets(self.draft)
            )
            self._changed.notify_all()

    def fail(self, failure: InstallationFailure) -> None:
        """Publish a failed installation, so that the user can decide how to continue."""
        self.update(stage="failed", failure=failure)

    def probe(self) -> Inventory:
        """Detect the hardware and publish the inventory if it changed. Raises SlipwayError."""
        inventory = self.machine.probe()
        with self._lock:
            if inventory == self.inventory:
                return inventory
            self.inventory = inventory
            self._publish("inventory", inventory.model_dump_json())
            self._update_defaults(inventory)
            self._changed.notify_all()
        return inventory

    def _update_defaults(self, inventory: Inventory) -> None:
        """Create the default draft, or update its network table if no user has edited that."""
        if not self.draft:
            self.draft = make_default_draft(inventory)
        elif self.draft.get("network") == self._default_network:
            self.draft = with_value(self.draft, ("network",), make_default_network(inventory))
        else:
            return
        self._default_network = self.draft["network"]
        self.update(version=self._state.version + 1, draft=mask_draft_secrets(self.draft))
