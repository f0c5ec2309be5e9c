"""A session with a machine that is not there, as the tests of front ends need it."""

from __future__ import annotations

import json
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import Any

import pytest

from installer.session.protocol import Command, CommandReply, encode_command
from installer.session.session import Session
from installer.ui.dialogue import PageController
from installer.ui.page import FrontEndOnlyAction
from tests.unit.installer.session.machines import FakeMachine


@dataclass
class Hall:
    """A session and its front ends, without threads: everything happens when it is called for.

    published: what has been published, by topic; done: what front ends wanted of themselves.
    """

    machine: FakeMachine = field(default_factory=FakeMachine)
    published: dict[str, str] = field(default_factory=dict)
    dialogues: list[PageController] = field(default_factory=list)
    done: list[FrontEndOnlyAction] = field(default_factory=list)
    sent: list[bytes] = field(default_factory=list)

    def __post_init__(self) -> None:
        self.session = Session(self.machine, self.publish)

    def publish(self, topic: str, text: str) -> None:
        self.published[topic] = text
        for dialogue in self.dialogues:
            self.tell(dialogue, topic)

    def tell(self, dialogue: PageController, topic: str) -> None:
        dialogue.receive(f'{{"{topic}":{self.published[topic]}}}'.encode())

    def begin(self) -> None:
        """The engine waits for choices."""
        self.session.probe()
        self.session.choose()
        self.think()

    def think(self) -> None:
        """Plan with the draft, as a thread of the session does."""
        if self.session.inventory and self.session.state.stage == "choosing":
            self.session.tell_outlook(self.session.draft, self.session.inventory)

    def enter(self, name: str) -> PageController:
        """A new front end."""
        dialogue = PageController(self._sender(len(self.dialogues)), self.done.append, name)
        self.dialogues.append(dialogue)
        dialogue.connected(name)
        for topic in self.published:
            self.tell(dialogue, topic)
        return dialogue

    def _sender(self, number: int) -> Callable[[bytes], None]:
        def send(line: bytes) -> None:
            self.sent.append(line)
            reply = self.session.answer(number, line)
            self.think()
            self.dialogues[number].receive(reply)

        return send

    def ask(self, command: Command, client: int = 99) -> CommandReply:
        """One command of a program that draws nothing."""
        reply = CommandReply.model_validate_json(
            self.session.answer(client, encode_command(1, command))
        )
        self.think()
        return reply

    def state(self) -> dict[str, Any]:
        published: dict[str, Any] = json.loads(self.published["state"])
        return published


@pytest.fixture
def hall() -> Hall:
    hall = Hall()
    hall.begin()
    return hall
