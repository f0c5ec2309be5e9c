"""How long random commands go on, and from which seed.

SLIPWAY_RANDOM_SECONDS makes it longer, SLIPWAY_RANDOM_SEED repeats a run.
"""

from __future__ import annotations

import os
import secrets

SEED = os.environ.get("SLIPWAY_RANDOM_SEED") or secrets.token_hex(4)


def seconds(usually: float) -> float:
    return float(os.environ.get("SLIPWAY_RANDOM_SECONDS", usually))
