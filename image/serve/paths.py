"""The build's output directory, from which the server takes the netboot files."""

from __future__ import annotations

import os
from pathlib import Path

# build.sh sets the variable. Without it, the directory is out/ beside the sources.
OUT = Path(os.environ.get("SLIPWAY_OUT") or Path(__file__).resolve().parents[2] / "out")
