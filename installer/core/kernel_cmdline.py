"""Parameters on the kernel's command line."""

from __future__ import annotations

from pathlib import Path

CMDLINE_PATH = Path("/proc/cmdline")


def find_kernel_parameter(text: str, name: str) -> str:
    """Return the value of the last NAME=VALUE in the command line, or an empty string."""
    values = [word.partition("=")[2] for word in text.split() if word.startswith(f"{name}=")]
    return values[-1] if values else ""
