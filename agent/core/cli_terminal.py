"""What a command adds on a terminal: a confirmation before it, and a one-line report after it.

Scripts without a terminal, the dashboard and Slipway's own calls get neither, nor do dry runs.
"""

from __future__ import annotations

import argparse
import sys
from collections.abc import Callable
from typing import TextIO, TypeAlias

from agent.core.errors import SlipwayError

# A format string whose fields are the parsed options, or a function that chooses one ("": none).
MessageTemplate: TypeAlias = str | Callable[[argparse.Namespace], str]


class TaskStarted(Exception):
    """Ends a command that was given --no-wait as soon as its task has started."""

    def __init__(self, task_id: str) -> None:
        super().__init__(task_id)
        self.task_id = task_id


def set_handler(
    parser: argparse.ArgumentParser,
    function: Callable[[argparse.Namespace], int],
    *,
    question: MessageTemplate = "",
    report: MessageTemplate = "",
) -> None:
    """Declare the function that runs a command and returns its exit status.

    Args:
        question: What the user must confirm before something is deleted. It also adds --yes.
        report: What the command did; printed if the exit status is 0.
    """
    if question:
        parser.add_argument("--yes", action="store_true", help="do not ask for confirmation")
    parser.set_defaults(function=function, question=question, report=report)


def run_handler(options: argparse.Namespace) -> int:
    """Run a parsed command and return its exit status. Raises SlipwayError if the user declines."""
    if is_dry_run(options):
        return int(options.function(options))
    if question := _format_message(options.question, options):
        ask_for_confirmation(options, question)
    status = int(options.function(options))
    if status == 0 and is_terminal(sys.stdout):
        if report := _format_message(options.report, options):
            print(report)
    return status


def is_dry_run(options: argparse.Namespace) -> bool:
    """Return whether --dry-run is given."""
    return bool(getattr(options, "explain", False) or getattr(options, "dry_run", False))


def _format_message(template: MessageTemplate, options: argparse.Namespace) -> str:
    return (template(options) if callable(template) else template).format_map(vars(options))


def is_terminal(stream: TextIO | None) -> bool:
    """Return whether a standard stream is a terminal. It is None if the caller has closed it."""
    return stream is not None and stream.isatty()


def ask_for_confirmation(options: argparse.Namespace, question: str) -> None:
    """Ask on a terminal, unless --yes is given. Raises SlipwayError if the user declines."""
    if not options.yes and can_ask():
        _confirm(question)


def can_ask() -> bool:
    """Return whether a user at a terminal could answer a question."""
    return is_terminal(sys.stdin) and is_terminal(sys.stderr)


def _confirm(question: str) -> None:
    print(f"{question} [y/N] ", end="", file=sys.stderr, flush=True)
    # Read as bytes: an answer in another encoding is a refusal like any other.
    if sys.stdin.buffer.readline().strip().lower() not in (b"y", b"yes"):
        raise SlipwayError("the command was cancelled, and nothing was changed")
