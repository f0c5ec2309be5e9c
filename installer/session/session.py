"""The session: it answers the commands of front ends and keeps the plan up to date."""

from __future__ import annotations

import json
import logging
import threading

from pydantic import ValidationError

from agent.core.errors import SlipwayError
from installer.inventory.model import Inventory
from installer.session import commands
from installer.session.draft import Document
from installer.session.preview import preview_installation
from installer.session.protocol import COMMAND_ADAPTER, CommandReply, CommandRequest
from installer.session.shared_state import SharedState

HARDWARE_POLL_SECONDS = 1.0

log = logging.getLogger("installer")


class Session(SharedState):
    """The shared state, with command handling and the background threads that update it."""

    def answer(self, client: int, line: bytes) -> bytes:
        """Execute one command line and return the reply line. Errors are returned, never raised."""
        number = 0
        try:
            message = json.loads(line)
            number = message["id"] if isinstance(message.get("id"), int) else 0
            request = CommandRequest(
                id=number, command=COMMAND_ADAPTER.validate_python(message.get("command"))
            )
            reply = CommandReply(
                id=number, result=commands.execute_command(self, client, request.command)
            )
        except SlipwayError as error:
            reply = CommandReply(id=number, error=str(error))
        except (ValueError, AttributeError, TypeError) as error:
            reply = CommandReply(id=number, error=_describe_invalid_command(error))
        except Exception as error:
            log.exception("a command failed")
            reply = CommandReply(id=number, error=f"internal installer error: {error!r}")
        return reply.model_dump_json().encode()

    def watch(self) -> None:
        """Start the threads that watch the hardware and replan after every change."""
        for work in (self._watch_hardware, self._replan_on_change):
            threading.Thread(target=work, daemon=True).start()

    def _watch_hardware(self) -> None:
        """Probe the hardware whenever a cable, a disk or a DHCP lease changes."""
        previous: object = None
        pause = threading.Event()
        while True:
            try:
                current = self.machine.fingerprint()
                if current != previous and self._state.stage in ("choosing", "failed", "rescue"):
                    self.probe()
                    previous = current
            except (SlipwayError, OSError) as error:
                log.warning("hardware detection failed: %s", error)
            pause.wait(HARDWARE_POLL_SECONDS)

    def _replan_on_change(self) -> None:
        """Replan whenever the draft or the inventory changes."""
        planned: tuple[Document, Inventory] | None = None
        while True:
            with self._changed:
                while not self._needs_planning(planned):
                    self._changed.wait()
                draft, inventory = self.draft, self.inventory
            if inventory:
                planned = draft, inventory
                self.tell_outlook(draft, inventory)

    def _needs_planning(self, planned: tuple[Document, Inventory] | None) -> bool:
        if self._state.stage != "choosing" or not self.draft or not self.inventory:
            return False
        # Comparing identity is enough, because a draft is replaced and never modified.
        return planned is None or (planned[0] is not self.draft or planned[1] is not self.inventory)

    def tell_outlook(self, draft: Document, inventory: Inventory) -> None:
        """Plan the draft and publish the result, unless draft or inventory changed meanwhile."""
        outlook = preview_installation(draft, inventory)
        with self._lock:
            if (draft, inventory) != (self.draft, self.inventory):
                return
            self.outlook = outlook
            self.update(
                checked=self._state.version,
                problems=outlook.problems,
                disks=outlook.disks,
                disks_problem=outlook.disks_problem,
                plan=outlook.view,
                plan_problem=outlook.plan_problem,
            )


def _describe_invalid_command(error: Exception) -> str:
    if isinstance(error, ValidationError):
        first = error.errors(include_input=False, include_url=False)[0]
        place = ".".join(map(str, first["loc"]))
        return f"invalid command: {place}: {first['msg']}"
    return "invalid command"
