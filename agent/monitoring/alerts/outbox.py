"""A persistent queue of notifications that have not been delivered yet.

Files in the outbox:
    TIME-CHANNEL: A queued message.
    CHANNEL.failure: Exists from a failed delivery until the next successful one.
    rejected/: Messages that were set aside as undeliverable.
"""

from __future__ import annotations

import logging
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path

from pydantic import ValidationError

from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.model import LenientModel
from agent.core.obstacle import describe_error_with_remedy
from agent.monitoring.alerts.errors import MessageRejectedError, PartialDeliveryError
from agent.monitoring.alerts.formatting import shorten_notification
from agent.monitoring.alerts.model import Notification
from agent.monitoring.health.model import DAY, NotificationBacklog

OUTBOX_DIR = Path("/var/lib/slipway/alerts/outbox")
CHANNELS = ("mail", "webhook")
# A rejected message is sent again at these sizes, in bytes.
RETRY_SIZES_BYTES = (3900, 1000, 400)
# After this many failures of the oldest message, a later one is tried.
FAILURES_BEFORE_PROBE = 3
# A channel starts no delivery after this time, so that it does not hold up the health checks.
FLUSH_SECONDS = 30.0
REJECTED_RETENTION = 30 * DAY
# Sends a message and may return the server's reply. Raises SlipwayError.
SendFunction = Callable[[Notification], object]
log = logging.getLogger(__name__)


class DeliveryFailure(LenientModel):
    """A series of failed deliveries on one channel.

    Attributes:
        since: The time of the first message that failed.
        attempts: The number of failures since then.
    """

    since: float
    error: str
    attempts: int = 1


class RejectedNotification(LenientModel):
    """An undeliverable message. `content` is the text of its outbox file."""

    error: str
    content: str


@dataclass(frozen=True)
class Outbox:
    """A directory with one file for each message and channel."""

    folder: Path = OUTBOX_DIR

    def put(self, letter: Notification, ways: Mapping[str, SendFunction]) -> None:
        """Queue a message for each channel. Raises OSError."""
        for channel in ways:
            path = self.folder / f"{letter.time:015.3f}-{channel}"
            write_atomically(path, letter.model_dump_json())

    def flush(self, ways: Mapping[str, SendFunction]) -> None:
        """Send the queued messages, oldest first. A channel's failure never affects another."""
        for channel in dict.fromkeys((*ways, *CHANNELS)):
            queue = _Queue(self.folder, channel)
            try:
                if channel in ways:
                    queue.flush(ways[channel])
                else:
                    queue.discard()
            except OSError as error:
                log.warning(
                    "the %s outbox cannot be updated: %s",
                    channel,
                    describe_error_with_remedy(error).what,
                )

    def backlogs(self) -> tuple[NotificationBacklog, ...]:
        """The state of each channel that has undelivered messages. Raises OSError."""
        backlogs = (_Queue(self.folder, channel).backlog() for channel in CHANNELS)
        return tuple(
            each for each in backlogs if each.since is not None or each.rejected is not None
        )

    def forget_failure(self, channel: str) -> None:
        """Clear a channel's failure record after a success or a change of settings.

        Raises OSError.
        """
        _Queue(self.folder, channel).forget_failure()


def send_with_shortening_fallback(
    letter: Notification, send: SendFunction, shorten_after: type[Exception] = MessageRejectedError
) -> None:
    """Send a message, and shorter versions of it while it is rejected. Raises what `send` does."""
    *longer, shortest = dict.fromkeys(
        (letter, *(shorten_notification(letter, size) for size in RETRY_SIZES_BYTES))
    )
    for version in longer:
        with suppress(shorten_after):
            send(version)
            return
    send(shortest)


@dataclass(frozen=True)
class _Queue:
    """One channel's part of the outbox. Its methods raise OSError."""

    folder: Path
    channel: str

    def flush(self, send: SendFunction) -> None:
        end = time.monotonic() + FLUSH_SECONDS
        while (waiting := self._list(self.folder)) and time.monotonic() < end:
            error = self._send(waiting[0], send)
            if error is None:
                continue
            log.warning("alert delivery failed and will be retried: %s", error)
            attempts = self._record_failure(waiting[0], error)
            if not self._probe(waiting[1:], attempts, send):
                return
            # The channel works, so the oldest message itself is the cause, whatever the reply says.
            error = self._send(waiting[0], send, Exception)
            if error is not None:
                self._set_aside(waiting[0], error)

    def _probe(self, later: Sequence[Path], attempts: int, send: SendFunction) -> bool:
        """Try one of the later messages, in turn, after every `FAILURES_BEFORE_PROBE` failures.

        Returns True if that message was delivered.
        """
        turn, rest = divmod(attempts, FAILURES_BEFORE_PROBE)
        if rest or not later:
            return False
        return self._send(later[(turn - 1) % len(later)], send) is None and not self._read_failure()

    def _send(
        self, path: Path, send: SendFunction, shorten_after: type[Exception] = MessageRejectedError
    ) -> str | None:
        """Deliver a message or set it aside. Returns the reason if it must wait instead."""
        try:
            letter = Notification.model_validate_json(path.read_bytes())
        except ValidationError:
            self._set_aside(path, "its file is damaged")
            return None
        try:
            send_with_shortening_fallback(letter, send, shorten_after)
        except PartialDeliveryError as error:
            self._set_aside(path, error.message)
        except MessageRejectedError as error:
            self._set_aside(path, error.message)
            self._record_failure(path, error.message)
            return None
        except (SlipwayError, OSError) as error:
            return describe_error_with_remedy(error).what
        except Exception as error:
            # Its text may contain the webhook's URL.
            self._set_aside(path, f"sending it raised {type(error).__name__}")
            return None
        path.unlink(missing_ok=True)
        self.forget_failure()
        return None

    def _set_aside(self, path: Path, error: str) -> None:
        log.error("an alert for %s is undeliverable and was set aside: %s", self.channel, error)
        record = RejectedNotification(error=error, content=path.read_text(errors="replace"))
        try:
            write_atomically(self._rejected / path.name, record.model_dump_json())
        finally:
            # Even on a full disk it must not block the queue.
            path.unlink()
        for old in self._list(self._rejected):
            if old.stat().st_mtime < time.time() - REJECTED_RETENTION:
                old.unlink()

    def discard(self) -> None:
        for path in self._list(self.folder):
            path.unlink()
        self.forget_failure()

    def backlog(self) -> NotificationBacklog:
        failure = self._read_failure()
        times = [*map(_parse_time, self._list(self.folder)), *([failure.since] if failure else [])]
        backlog = NotificationBacklog(
            channel=self.channel,
            since=min(times, default=None),
            error=failure.error if failure else "",
        )
        with suppress(IndexError, ValidationError):
            last = self._list(self._rejected)[-1]
            reason = RejectedNotification.model_validate_json(last.read_bytes()).error
            return backlog.model_copy(update={"rejected": last.stat().st_mtime, "reason": reason})
        return backlog

    def forget_failure(self) -> None:
        self._failure.unlink(missing_ok=True)

    def _record_failure(self, path: Path, error: str) -> int:
        """Returns the number of failures since the last success."""
        before = self._read_failure() or DeliveryFailure(
            since=_parse_time(path), error="", attempts=0
        )
        after = DeliveryFailure(since=before.since, error=error, attempts=before.attempts + 1)
        write_atomically(self._failure, after.model_dump_json())
        return after.attempts

    def _read_failure(self) -> DeliveryFailure | None:
        with suppress(FileNotFoundError, ValidationError):
            return DeliveryFailure.model_validate_json(self._failure.read_bytes())
        return None

    def _list(self, folder: Path) -> list[Path]:
        return sorted(folder.glob(f"{'[0-9]' * 11}.{'[0-9]' * 3}-{self.channel}"))

    @property
    def _failure(self) -> Path:
        return self.folder / f"{self.channel}.failure"

    @property
    def _rejected(self) -> Path:
        return self.folder / "rejected"


def _parse_time(path: Path) -> float:
    return float(path.name.partition("-")[0])
