"""Runs virtnbdbackup and virtnbdrestore: reports their warnings, and cleans up after them."""

from __future__ import annotations

import os
import re
import signal
from collections.abc import Callable
from contextlib import suppress
from pathlib import Path

from agent.core.cancellation import uninterruptible
from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.core.progress import warn
from agent.core.wait import poll_until
from agent.node.hypervisor import identify_vm

STOP_SECONDS = 10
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
# Ends the job of the VM $1 if it has the socket $2, and deletes the files that begin with $3.
# An aborted job ends a little later, and libvirt refuses the next backup until then.
END_JOB_SCRIPT = """has_job() { virsh backup-dumpxml --domain "$1" 2>/dev/null | grep -qF "$2"; }
if has_job "$@" && virsh domjobabort --domain "$1"; then
    for _ in $(seq 100); do has_job "$@" && sleep 0.1 || break; done
fi
rm --force "$3"*"""


def run_backup_tool(guest: str, socket: Path, call: Callable[[], object]) -> object:
    """Run virtnbdbackup, whose socket is given. This is a `Command.guard`.

    When it is interrupted, it may leave the backup job running and the file systems frozen. For a
    stopped VM it leaves qemu-nbd running, whose lock on the disk keeps the VM from starting.
    """
    try:
        return _run_and_report_warnings(guest, call)
    except KeyboardInterrupt:
        with uninterruptible():
            _stop_nbd_servers(f"{socket}.")
            with suppress(SlipwayError):
                domain = identify_vm(guest)
                run(["sh", "-c", END_JOB_SCRIPT, "sh", domain, socket, f"{socket}."], check=False)
                run(["virsh", "domfsthaw", domain], check=False)
        raise


def run_restore_tool(guest: str, folder: Path, call: Callable[[], object]) -> object:
    """Run virtnbdrestore, which writes into `folder`. This is a `Command.guard`."""
    try:
        return _run_and_report_warnings(guest, call)
    except KeyboardInterrupt:
        _stop_nbd_servers(f"{folder}/")
        raise


def _stop_nbd_servers(prefix: str) -> None:
    """Stop each qemu-nbd that has an argument with this prefix. They are no descendants of ours."""
    # qemu-nbd forgets a signal that arrives before its main loop has begun.
    poll_until(lambda count: not count, lambda: _signal_nbd_servers(prefix), STOP_SECONDS, 0.1)


def _signal_nbd_servers(prefix: str) -> int:
    count = 0
    for path in Path("/proc").glob("[0-9]*/cmdline"):
        with suppress(OSError):
            program, *words = os.fsdecode(path.read_bytes()).split("\0")
            if Path(program).name == "qemu-nbd" and any(x.startswith(prefix) for x in words):
                os.kill(int(path.parent.name), signal.SIGTERM)
                count += 1
    return count


def _run_and_report_warnings(guest: str, call: Callable[[], object]) -> object:
    """Report the tool's warnings, in spite of which it exits with status 0."""
    result = call()
    for match in WARNING_PATTERN.finditer(getattr(result, "stderr", "")):
        if not match["text"].startswith(EXPECTED_WARNINGS):
            warn(f"{guest}: {WARNING_CONSEQUENCES.get(match['function'], '')}{match['text']}")
    return result
