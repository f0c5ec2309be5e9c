"""The warnings of virtnbdbackup and virtnbdrestore, which exit with status 0 in spite of them."""

from __future__ import annotations

import re
from collections.abc import Callable

from agent.core.progress import warn

WARNING_PATTERN = re.compile(r"WARNING \S+ \S+ - (?P<function>\S+) \[[^]]*\]: (?P<text>.*)")
# These describe normal operation, or something that Slipway does itself.
EXPECTED_WARNINGS = (
    "Domain is offline",
    "New Backup level",
    "Emulated TPM device attached",
    "Please manually backup contents of",
    "No qcow image config found",
    "Restore path",
)
WARNING_CONSEQUENCES = {
    "freeze": "its file systems were not frozen, so the backup is only crash-consistent: ",
    "thaw": "its file systems may still be frozen (virsh domfsthaw releases them): ",
}


def run_and_print_warnings(guest: str, call: Callable[[], object]) -> object:
    """Run one of the tools and print its warnings. This is a `Command.guard`."""
    result = call()
    for match in WARNING_PATTERN.finditer(getattr(result, "stderr", "")):
        if not match["text"].startswith(EXPECTED_WARNINGS):
            warn(f"{guest}: {WARNING_CONSEQUENCES.get(match['function'], '')}{match['text']}")
    return result
