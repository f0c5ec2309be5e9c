"""Texts that members share, in memory, with the CIB's test-and-set."""

from __future__ import annotations

import re
import threading

NAME = re.compile(r"[a-z]+(-.+)?")


class Memory:
    """As agent.cluster.pacemaker.cib.Cib, which the laboratory tests with the real one."""

    def __init__(self) -> None:
        self.kept: dict[str, str] = {}
        self._lock = threading.Lock()

    def texts(self) -> dict[str, str]:
        return dict(self.kept)

    def commit(self, changes, conditions=()) -> bool:
        with self._lock:
            if not all(condition.is_met(self.kept) for condition in conditions):
                return False
            for name, text in changes.items():
                if text is None:
                    self.kept.pop(name, None)
                else:
                    self.replace(name, text)
        return True

    def create(self, name: str, text: str) -> bool:
        assert NAME.fullmatch(name), name
        with self._lock:
            return self.kept.setdefault(name, text) is text

    def compare_and_swap(self, name: str, expected: str | None, text: str) -> bool:
        with self._lock:
            if matches := self.kept.get(name) == expected:
                self.replace(name, text)
        return matches

    def replace(self, name: str, text: str) -> None:
        assert NAME.fullmatch(name), name
        self.kept[name] = text

    def delete(self, name: str, text: str | None = None) -> None:
        assert NAME.fullmatch(name), name
        with self._lock:
            if text is None or self.kept.get(name) == text:
                self.kept.pop(name, None)
