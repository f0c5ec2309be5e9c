"""How long random commands go on, and from which seed.

SLIPWAY_RANDOM_SECONDS makes it longer, SLIPWAY_RANDOM_SEED repeats a run.
CI has a fixed seed, so that its result depends only on the commit.
"""

from __future__ import annotations

import os
import secrets

DEFAULT_SEED = "0" if os.environ.get("CI") else secrets.token_hex(4)
SEED = os.environ.get("SLIPWAY_RANDOM_SEED") or DEFAULT_SEED


def seconds(usually: float) -> float:
    return float(os.environ.get("SLIPWAY_RANDOM_SECONDS", usually))
