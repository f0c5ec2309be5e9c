"""The login banner for the console and SSH.

The package links it into /etc/issue.d and /etc/motd.d.
"""

from __future__ import annotations

from pathlib import Path

from agent.core.files import write_if_changed
from agent.core.process import run
from agent.core.template import render
from agent.lifecycle.first_boot.status import AgentStatus

BANNER_PATH = Path("/run/slipway/banner")


def write_banner(status: AgentStatus, path: Path) -> None:
    """Write the banner and refresh the login prompts. Raises OSError, ToolMissing."""
    text = render("agent/run/slipway/banner", status=status)
    if write_if_changed(path, text, mode=0o644):
        run(["agetty", "--reload"], check=False)
