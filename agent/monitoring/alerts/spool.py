"""dma's queue: mail that sendmail has accepted but not yet delivered.

A waiting message is a file Q<ID> with its envelope and a file M<ID> with its text. A process of dma
keeps both open while it retries.
"""

from __future__ import annotations

import os
import signal
import time
from contextlib import suppress
from pathlib import Path

from agent.core.errors import TransientError
from agent.core.process import run
from agent.core.wait import poll_until
from agent.monitoring.alerts import mail
from agent.monitoring.alerts.errors import MAX_REPLY_LENGTH
from agent.monitoring.alerts.formatting import format_one_line
from agent.monitoring.alerts.model import Notification
from agent.monitoring.alerts.settings import AlertSettings

SPOOL_DIR = Path("/var/spool/dma")
DELIVERY_TIMEOUT = 30.0
# dma logs this when a server has rejected a message permanently.
BOUNCE_LOG_TEXT = "delivery failed"
LOG_LINES = 3


def find_oldest_queue_time() -> float | None:
    """When the oldest waiting message was queued; None when the queue is empty."""
    times = []
    for path in SPOOL_DIR.glob("Q*"):
        with suppress(FileNotFoundError):
            times.append(path.stat().st_mtime)
    return min(times, default=None)


def terminate_dma_processes() -> None:
    """Terminate dma's retrying processes, which keep the settings that they started with.

    Their messages stay queued, and slipway-mail.timer sends them with the current settings.
    """
    if find_oldest_queue_time() is None:
        return
    for process in Path("/proc").glob("[0-9]*"):
        with suppress(OSError):
            if (process / "exe").readlink().name == "dma" and _holds_message(process):
                os.kill(int(process.name), signal.SIGTERM)


def _holds_message(process: Path) -> bool:
    return any(
        link.samefile(path) for link in process.glob("fd/*") for path in SPOOL_DIR.glob("Q*")
    )


def send_and_wait(letter: Notification, settings: AlertSettings) -> str:
    """Hand a message to dma, wait for the outcome, and return what dma logged.

    Raises TransientError.
    """
    start, identifier = time.time(), mail.make_message_id(letter).encode()
    mail.send(letter, settings)
    waiting = poll_until(lambda found: not found, lambda: _is_queued(identifier), DELIVERY_TIMEOUT)
    lines = _read_log(start)
    logged = "; ".join(format_one_line(line, MAX_REPLY_LENGTH) for line in lines[-LOG_LINES:])
    bounce = next((index for index, line in enumerate(lines) if BOUNCE_LOG_TEXT in line), None)
    if bounce is not None:
        # The server's reply precedes the bounce.
        logged = format_one_line(lines[max(0, bounce - 1)], MAX_REPLY_LENGTH)
    elif waiting:
        logged = f"the message is still queued after {DELIVERY_TIMEOUT:g} seconds: {logged}"
    else:
        return logged or "dma has delivered it"
    hint = "Many servers reject direct delivery. Run: slipway alerts set smarthost HOST:PORT"
    raise TransientError(logged, hint=hint)


def _is_queued(identifier: bytes) -> bool:
    for path in SPOOL_DIR.glob("M*"):
        with suppress(FileNotFoundError), path.open("rb") as stream:
            if identifier in stream.read(1 << 16):
                return True
    return False


def _read_log(since: float) -> list[str]:
    run(["journalctl", "--sync"], check=False, timeout=DELIVERY_TIMEOUT)
    argv = ["journalctl", "--quiet", "--facility=mail", "--output=cat", f"--since=@{since:.6f}"]
    return run(argv, check=False, timeout=DELIVERY_TIMEOUT).stdout.splitlines()
