"""Formats the subject and body of notifications."""

from __future__ import annotations

from collections.abc import Iterator
from datetime import UTC, datetime

from agent.monitoring.alerts.model import AlertChanges, Notification
from agent.monitoring.overview.model import format_level

# Maximum length of a title, and of the problem that it names, in characters.
TITLE_LENGTH, PROBLEM_LENGTH = 200, 150
TRUNCATION_NOTICE = "\n[shortened; run: slipway problems]\n"


def format_one_line(words: str, length: int = TITLE_LENGTH) -> str:
    """The text as one printable line of at most this many characters."""
    line = " ".join("".join(x if x.isprintable() else " " for x in words).split())
    return line if len(line) <= length else f"{line[: length - 3]}..."


def shorten_notification(letter: Notification, size: int) -> Notification:
    """The message with a title of one line, and at most this many bytes of title and text."""
    subject = _cut(format_one_line(letter.title), size // 2)
    available, body = size - len(subject.encode()), letter.text
    if len(body.encode()) > available:
        body = _cut(body, available - len(TRUNCATION_NOTICE)) + TRUNCATION_NOTICE
    return letter.model_copy(update={"title": subject, "text": body})


def _cut(content: str, size: int) -> str:
    return content.encode()[:size].decode(errors="ignore")


def format_subject(message: AlertChanges) -> str:
    """Format the subject: the most important change, and the number of further changes."""
    changes = (
        *(problem.what for problem in (*message.begun, *message.worse)),
        *(f"resolved: {each.what}" for each in message.ended),
        *(f"still active: {problem.what}" for problem in message.lasting),
    )
    more = f" (and {len(changes) - 1} more)" if len(changes) > 1 else ""
    return f"{format_one_line(changes[0], PROBLEM_LENGTH)}{more}"


def format_body(message: AlertChanges) -> str:
    """Format the body: every change, with the suggested action."""
    whole = "\n".join(_format_changes(message)).strip() + "\n"
    # A tool's output may contain bytes that are not UTF-8.
    return whole.encode(errors="replace").decode()


def _format_changes(message: AlertChanges) -> Iterator[str]:
    for heading, problems in (
        ("New:", message.begun),
        ("Escalated:", message.worse),
        ("Still active:", message.lasting),
    ):
        yield from ["", heading] if problems else []
        for problem in problems:
            yield f"  {format_level(problem.level)}: {problem.what}"
            yield from [f"    action: {problem.todo}"] if problem.todo else []
    yield from ["", "Resolved:"] if message.ended else []
    for each in message.ended:
        yield f"  {each.what}"
        yield f"    since {datetime.fromtimestamp(each.since, UTC):%Y-%m-%d %H:%M} UTC"
