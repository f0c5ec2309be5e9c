"""How the cost of `validate` and of one boot request grows with the number of machine tables.

Alone: ./build.sh run -- python3 -m tests.bench.serve.site_size
"""

from __future__ import annotations

import sqlite3
import tempfile
import time
from pathlib import Path

from image.serve import boot
from image.serve.facts import MachineFacts
from image.serve.load_site import load_site
from image.serve.site_check import find_site_problems
from image.serve.store import SCHEMA
from tests.serve.process import ANSWER
from tests.serve.simulated import mac_of

SMALL, LARGE = 1_000, 10_000
# The goals: how many times longer the large site may take.
RATIOS = {"validate_seconds": 12, "boot_request_ms": 2}
REQUESTS = 2_000


def site_with_tables(count: int) -> str:
    """A site whose three-key tables match by MAC address and serial number in turn."""
    matches = (f'mac = "{mac_of(n)}"' if n % 2 else f'serial = "S{n}"' for n in range(count))
    tables = (
        f'\n[[machines]]\nname = "server{n}"\nmatch.{match}\n'
        f'answer.global.fqdn = "server{n}.rack.datacentre.example.org"\n'
        for n, match in enumerate(matches)
    )
    return f'[server]\naddress = "192.0.2.1"\n{ANSWER}{"".join(tables)}'


def measure(count: int) -> dict[str, float]:
    """CPU time to load and validate a site, and to answer a server that waits for approval."""
    with tempfile.TemporaryDirectory(prefix="slipway-bench-") as folder:
        path = Path(folder) / "site.toml"
        path.write_text(site_with_tables(count))
        start = time.process_time()
        loaded = load_site(path)
        assert not find_site_problems(loaded)
        validated = time.process_time()
    db = sqlite3.connect(":memory:")
    db.row_factory = sqlite3.Row
    db.executescript(SCHEMA.read_text())
    unlisted = MachineFacts(("02:00:00:00:00:01",), "UNLISTED")
    asking = time.process_time()
    for _ in range(REQUESTS):
        assert boot.decide_boot(db, loaded, unlisted, "192.0.2.9").boot == "hold"
    request = (time.process_time() - asking) / REQUESTS
    db.close()
    return {"validate_seconds": validated - start, "boot_request_ms": request * 1000}


def compare() -> dict[str, object]:
    """Measure both sizes. Raises SystemExit if a goal is missed."""
    # Schemas and templates are compiled once, which would flatter the ratio.
    measure(10)
    small, large = measure(SMALL), measure(LARGE)
    ratios = {name: large[name] / small[name] for name in RATIOS}
    for name, goal in RATIOS.items():
        print(
            f"{name}: {small[name]:.3f} with {SMALL} tables, {large[name]:.3f} with {LARGE}: "
            f"{ratios[name]:.1f} times (goal: at most {goal})",
            flush=True,
        )
    if any(ratios[name] > goal for name, goal in RATIOS.items()):
        raise SystemExit("the cost grows faster than its goal allows")
    return {str(SMALL): small, str(LARGE): large, "ratios": ratios}


if __name__ == "__main__":
    compare()
