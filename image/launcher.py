"""The `__init__.py` of the installed Python package `slipway`, which contains the source tree.

Only the name `slipway` is installed at the top level, so it does not conflict with other packages
that are named `installer` or `image`.
"""

from __future__ import annotations

import sys
from pathlib import Path


def main() -> int:
    """Run one command and return its exit status."""
    sys.path.insert(0, str(Path(__file__).resolve().parent))
    from image.administrator import main as run

    return run()
