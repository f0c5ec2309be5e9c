"""The collector of 0.1.0 and 0.2.0, which ran command lines and parsed their output."""

from __future__ import annotations

import io
import json
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress
from functools import partial

from agent.monitoring.overview import collector
from agent.monitoring.overview.model import ReportSection, ReportSubject
from agent.monitoring.overview.sections import SECTIONS, SHARED_PROCESS_SECTIONS, Section

Main = Callable[[Sequence[str]], int]
COMMANDS = {
    subject: {name: tuple(each.command.split()[1:]) for name, each in sections.items()}
    for subject, sections in SECTIONS.items()
}
TOGETHER = SHARED_PROCESS_SECTIONS
SECONDS = collector.SECTION_TIMEOUT


def collect(
    commands: Mapping[str, Sequence[str]],
    main: Main,
    seconds: float = SECONDS,
    clock: Callable[[], float] = time.monotonic,
    together: Collection[str] = (),
) -> dict[str, ReportSection]:
    """Run the commands in parallel and return their results."""
    return collector.collect_in_children(_make_sections(commands, main), seconds, clock, together)


def collect_here(subject: ReportSubject, main: Main) -> dict[str, ReportSection]:
    """Run a subject's commands in this process."""
    return collector.collect_in_process(_make_sections(COMMANDS[subject], main))


def _make_sections(commands: Mapping[str, Sequence[str]], main: Main) -> dict[str, Section]:
    def run(line: str, words: Sequence[str]) -> ReportSection:
        out, err = io.StringIO(), io.StringIO()
        # argparse exits for a command that this version does not have.
        with redirect_stdout(out), redirect_stderr(err), suppress(SystemExit):
            main(words)
        return part(line, out.getvalue(), err.getvalue())

    lines = {name: " ".join(("slipway", *words)) for name, words in commands.items()}
    return {name: Section(x, partial(run, x, commands[name])) for name, x in lines.items()}


def part(line: str, out: str, err: str) -> ReportSection:
    """Parse a command's output. `line` is the command line, for error messages."""
    try:
        return ReportSection(value=json.loads(out))
    except ValueError:
        message = err.strip().removeprefix("slipway: ")
        if "invalid choice" in message or "unrecognized arguments" in message:
            message = f"this version of Slipway does not support: {line}"
        return ReportSection(error=message or f"{line} printed nothing")
