"""The Cockpit package of the guests' consoles, with the libraries that it loads."""

from __future__ import annotations

import shutil
from pathlib import Path

# The package's location on a node, and in the checkout.
CONSOLE_DIR, CONSOLE_SOURCES = Path("usr/share/cockpit/slipway-console"), Path("agent/console_page")
# Debian's novnc depends on 110 MB of other packages, so its library is copied from the tools tree.
# The license notices are in the checkout's novnc/LICENSE.txt.
NOVNC = Path("/usr/share/novnc")
NOVNC_FOLDERS = (NOVNC / "core", NOVNC / "vendor")
# Nodes have the package libjs-xterm. The path is relative to the directory of the links.
XTERM = Path("../../../javascript/xterm")
XTERM_FILES = ("xterm.js", "xterm.css", "addons/fit/fit.js")


def copy_console_page(top: Path, tree: Path) -> None:
    """Copy the package from the checkout into a tree, replacing any that is there."""
    target = tree / CONSOLE_DIR
    shutil.rmtree(target, ignore_errors=True)
    shutil.copytree(top / CONSOLE_SOURCES, target)
    for folder in NOVNC_FOLDERS:
        shutil.copytree(folder, target / "novnc" / folder.name)
    (target / "xterm").mkdir()
    for name in XTERM_FILES:
        (target / "xterm" / Path(name).name).symlink_to(XTERM / name)
