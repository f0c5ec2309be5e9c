"""What a reconciler is, and what the node reports about one."""

from __future__ import annotations

from collections.abc import Callable, Collection, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.model import LenientModel

Repair = Callable[[], Sequence[str] | None]
Update = Callable[[Collection[Path]], Sequence[str] | None]


@dataclass(frozen=True)
class Reconciler:
    """One concern, for which the node compares what is with what should be.

    Attributes:
        repair: Removes the difference, and returns what it still waits for. It may be interrupted.
        inputs: The files and directories whose changes are hints.
        needs: It does not concern a node that lacks one of these files.
        after: The service runs it only once one of these files exists, if any are given.
        unit: The unit that runs it once, and under whose name it logs.
        period, retry, timeout: The seconds until the next run after a success, the same after
            any other result, and the seconds after which a run is killed.
        update: Like `repair`, for only these changed inputs and entries of input directories. It
            runs instead of `repair` on a hint, if the last run has succeeded.
    """

    name: str
    repair: Repair
    inputs: tuple[Path, ...] = ()
    needs: tuple[Path, ...] = ()
    after: tuple[Path, ...] = ()
    unit: str = ""
    period: float = 120
    retry: float = 15
    timeout: float = 900
    update: Update | None = None

    @property
    def is_needed(self) -> bool:
        """Whether the concern exists on this node."""
        return all(path.exists() for path in self.needs)


class Difference(LenientModel):
    """A difference that a reconciler has not removed.

    Attributes:
        seconds: How long it has lasted.
        is_lasting: It is older than a repair should take, and is therefore an alert.
    """

    name: str
    reason: str
    seconds: int
    is_lasting: bool
