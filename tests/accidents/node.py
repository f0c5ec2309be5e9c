"""A node where random things are done, and accidents happen."""

from __future__ import annotations

import random
import time
from collections.abc import Callable, Sequence
from itertools import count
from pathlib import Path
from typing import ClassVar, Protocol

from tests.accidents.tools import Accident, Ended, How, slipway

HOWS: tuple[How | None, ...] = (None, None, "fails", "ends badly", "cut before", "cut after")


class Part(Protocol):
    """Things of one kind that the node has."""

    def steps(self) -> Sequence[Callable[[], object]]:
        """What people do with them; each does one of them."""

    def check(self) -> None:
        """All that somebody wants is there. Raises AssertionError."""


class Node:
    """place: for backups; restarted: called after a power cut; log: of all commands.

    PROGRAMS: how many change something in a longer command. Where there are fewer, there may be no
    accident.
    """

    PROGRAMS: ClassVar = 6

    def __init__(self, place: Path, seed: str) -> None:
        self.place, self.chance = place, random.Random(seed)
        self.parts: list[Part] = []
        self.restarted: Callable[[], object] = lambda: None
        self.log: list[str] = []
        self.commands = self.accidents = 0
        self._numbers = count()

    def name(self, word: str) -> str:
        """A word that nothing else has."""
        return f"{word}{next(self._numbers)}"

    def slipway(self, *words: str, programs: int = 0) -> bool:
        """Run a command of `slipway`, perhaps with an accident; whether it ended well."""
        how = self.chance.choice(HOWS)
        ended = self.run(
            words, Accident(self.chance.randrange(programs or self.PROGRAMS), how) if how else None
        )
        if ended.cut:
            self.restarted()
        self.commands += 1
        self.accidents += ended.happened
        accident = how if ended.happened else "no accident"
        self.log.append(f"{' '.join(words)}  [{accident}: {ended.status}]\n{ended.output}")
        return ended.status == 0

    def surely(self, *words: str) -> None:
        """Run a command that must end well."""
        ended = self.run(words, None)
        assert ended.status == 0, ended.output

    def run(self, words: Sequence[str], accident: Accident | None) -> Ended:
        return slipway(words, accident)

    def work(self, seconds: float) -> str:
        """Do things for so long; says how many. After a failure it tells all that was done."""
        end = time.monotonic() + seconds
        try:
            while time.monotonic() < end:
                self.chance.choice(self.chance.choice(self.parts).steps())()
                for part in self.parts:
                    part.check()
        except BaseException:
            print(*self.log, sep="\n")
            raise
        return f"nothing was lost in {self.commands} commands with {self.accidents} accidents"
