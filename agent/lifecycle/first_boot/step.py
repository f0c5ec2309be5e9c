"""The base class of the agent's steps."""

from __future__ import annotations

import hashlib
import json
from abc import ABC, abstractmethod


class Step(ABC):
    """One idempotent part of setting up a node.

    Each method may raise TransientError, OperatorRequiredError or FatalError. Any other
    SlipwayError counts as TransientError.

    Attributes:
        name: The step's name in the journal and the status.
        needs: The names of the steps that must be done first.
    """

    name: str
    needs: tuple[str, ...] = ()

    @abstractmethod
    def desired(self) -> object:
        """Return the step's input as JSON-serializable data without secrets."""

    @abstractmethod
    def observe(self) -> tuple[str, ...]:
        """Describe each thing that is missing on the node, without changing anything."""

    @abstractmethod
    def act(self) -> None:
        """Create what is missing. This must be safe to repeat after any interruption."""

    @abstractmethod
    def prove(self) -> str:
        """Verify the result, at every boot. Returns a note for the administrator, or ""."""

    def checksum(self) -> str:
        """SHA-256 of the step's input, in hexadecimal."""
        return hashlib.sha256(json.dumps(self.desired(), sort_keys=True).encode()).hexdigest()
