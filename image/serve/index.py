"""An index of match conditions, so that a request looks only at the tables that may fit it."""

from __future__ import annotations

import heapq
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import groupby

# A server's values for a kind of condition, such as "mac"; None while they are not known.
Values = Callable[[str], Sequence[str] | None]
SPECIAL = re.compile(r"[*?\[\]]")


class MatchPatternIndex:
    """Tables that have the same kinds of conditions, by the literal start or end of each pattern.

    It returns candidates: the caller still has to compare the whole patterns.
    """

    def __init__(self, tables: Mapping[int, Mapping[str, str]]) -> None:
        """tables: the patterns by kind of each table, by ascending table numbers."""
        self._numbers = list(tables)
        # By kind, then by the length of the literal (negative for an end), then by the literal.
        self._kinds: dict[str, dict[int, dict[str, list[int]]]] = {}
        for number, patterns in tables.items():
            for kind, pattern in patterns.items():
                parts = SPECIAL.split(pattern)
                length = max(len(parts[0]), -len(parts[-1]), key=abs)
                literals = self._kinds.setdefault(kind, {}).setdefault(length, {})
                literals.setdefault(_cut(pattern, length), []).append(number)

    def is_decided(self, values: Values) -> bool:
        """Whether the server's values are known for all conditions of these tables."""
        return all(values(kind) is not None for kind in self._kinds)

    def find_candidates(self, values: Values) -> Iterator[int]:
        """The numbers of the tables that the known values may fit, in ascending order."""
        choices = [[self._numbers]]
        for kind, lengths in self._kinds.items():
            if (known := values(kind)) is not None:
                choices.append(
                    [
                        literals.get(text, [])
                        for length, literals in lengths.items()
                        for text in {_cut(value, length) for value in known}
                    ]
                )
        fewest = min(choices, key=lambda lists: sum(len(numbers) for numbers in lists))
        return merge_sorted_unique(fewest)


def merge_sorted_unique(sequences: Iterable[Iterable[int]]) -> Iterator[int]:
    """The numbers of ascending sequences in ascending order, each once, and only on demand."""
    return (number for number, _ in groupby(heapq.merge(*sequences)))


def _cut(text: str, length: int) -> str:
    return text[:length] if length >= 0 else text[length:]
