"""Coverage-guided fuzzing of the parsers of `slipway guest import` with atheris, by hand:

    pip install atheris pydantic sh jinja2 requests tomlkit cryptography
    python3 tests/fuzz/guest_import.py -max_total_time=600 -rss_limit_mb=2048 -timeout=10

The first byte chooses the parser. Every input must end in a result that names no file of the node,
or in a SlipwayError, in bounded time and memory.
"""

from __future__ import annotations

import sys
from pathlib import Path
from tempfile import mkdtemp

import atheris

sys.path.insert(0, str(Path(__file__).resolve().parents[2]))

# typeshed has only a part of atheris.
with atheris.instrument_imports(include=["agent.importing"]):  # type: ignore[attr-defined]
    from agent.importing import vma
    from tests.unit.agent.importing.parsers import PARSERS, try_parser

NAMES = tuple(PARSERS)


class AnyChecksum:
    """Equals every checksum, because a fuzzer would never get past one."""

    def __eq__(self, other: object) -> bool:
        return True


def one_input(data: bytes) -> None:
    if data:
        try_parser(NAMES[data[0] % len(NAMES)], data[1:])


if __name__ == "__main__":
    vma._compute_md5 = lambda header, offset: AnyChecksum()
    corpus = Path(mkdtemp(prefix="slipway-corpus-"))
    for number, name in enumerate(NAMES):
        (corpus / name).write_bytes(bytes([number]) + PARSERS[name][1])
    atheris.Setup([*sys.argv, str(corpus)], one_input)
    atheris.Fuzz()
