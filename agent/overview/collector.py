"""Collects a node's report. Each section is the JSON output of one Slipway command.

A command that may hang, for example on an unreachable storage server, runs in its own process,
which can be killed without affecting the others. Commands that wait for the same service share a
process and its cached Pacemaker queries. Processes are forked, because starting Python takes longer
than most commands.
"""

from __future__ import annotations

import io
import json
import multiprocessing
import time
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from contextlib import redirect_stderr, redirect_stdout, suppress
from multiprocessing.connection import Connection

from agent.cluster.pacemaker.query import cached_queries
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.overview.model import ReportSection, ReportSubject

# Runs a Slipway command line and returns its exit status. Raises SlipwayError, OSError.
CommandRunner = Callable[[Sequence[str]], int]
SECTION_COMMANDS: dict[ReportSubject, dict[str, tuple[str, ...]]] = {
    "node": {
        "status": ("status", "--json"),
        "guests": ("guest", "list", "--json"),
        "storages": ("storage", "list", "--json"),
        "templates": ("template", "list", "--json"),
        "health": ("watch", "show"),
    },
    "backups": {"backups": ("backup", "status", "--json")},
    "cluster": {
        "cluster": ("cluster", "status", "--json"),
        "guests": ("guest", "list", "--cluster", "--json"),
        "ha": ("ha", "list", "--json"),
        "replicas": ("replicate", "list", "--json"),
        "address": ("cluster", "address", "show", "--json"),
        "maintenance": ("maintenance", "status", "--json"),
        "upgrade": ("upgrade", "status", "--json"),
        "alerts": ("alerts", "show", "--json"),
    },
    "maintenance": {"table": ("maintenance", "table")},
    "events": {"events": ("events", "--here", "--json")},
    "upgrade": {"checks": ("upgrade", "node"), "installation": ("upgrade", "installed")},
}
# These commands share a process, because they only read files or query Pacemaker.
SHARED_PROCESS_SECTIONS: dict[ReportSubject, tuple[str, ...]] = {
    "node": ("status", "templates", "health"),
    "cluster": tuple(SECTION_COMMANDS["cluster"]),
}
# pcs alone can take ten seconds on an overloaded server.
COMMAND_TIMEOUT = 30.0


def run_report_commands(
    commands: Mapping[str, Sequence[str]],
    main: CommandRunner,
    seconds: float = COMMAND_TIMEOUT,
    clock: Callable[[], float] = time.monotonic,
    together: Collection[str] = (),
) -> dict[str, ReportSection]:
    """Run the commands in parallel and return their results.

    Args:
        seconds: The timeout after which an unfinished command is killed.
        together: Commands that run sequentially in one process.
    """
    context = multiprocessing.get_context("fork")
    running = []
    for names in filter(None, (tuple(together), *((x,) for x in commands if x not in together))):
        receiver, sender = context.Pipe(duplex=False)
        lines = [commands[name] for name in names]
        process = context.Process(target=_run_in_child, args=(sender, main, lines))
        process.start()
        sender.close()
        running.append((names, process, receiver))
    end = clock() + seconds
    parts = {}
    for names, process, pipe in running:
        for name in names:
            parts[name] = _receive(pipe, commands[name], max(0.0, end - clock()), seconds)
        pipe.close()
        process.kill()
        process.join()
    return {name: parts[name] for name in commands}


def collect_in_process(subject: ReportSubject, main: CommandRunner) -> dict[str, ReportSection]:
    """Run a subject's commands in this process, for a daemon that waits for them anyway."""
    return {name: _run(main, arguments) for name, arguments in SECTION_COMMANDS[subject].items()}


def _run_in_child(pipe: Connection, main: CommandRunner, lines: Iterable[Sequence[str]]) -> None:
    """Run the commands, and send each result to the parent process."""
    with cached_queries():
        for arguments in lines:
            pipe.send(_run(main, arguments))


def _run(main: CommandRunner, arguments: Sequence[str]) -> ReportSection:
    out, err = io.StringIO(), io.StringIO()
    try:
        # argparse exits for a command that this version does not have.
        with redirect_stdout(out), redirect_stderr(err), suppress(SystemExit):
            main(arguments)
        return parse_section(_format_command(arguments), out.getvalue(), err.getvalue())
    except (SlipwayError, OSError) as error:
        return ReportSection(error=str(error), obstacle=describe_error_with_remedy(error))
    except Exception:
        traceback.print_exc()
        return ReportSection(error=_format_failure(arguments))


def _format_command(arguments: Sequence[str]) -> str:
    return f"slipway {' '.join(arguments)}"


def _receive(
    pipe: Connection, arguments: Sequence[str], remaining: float, seconds: float
) -> ReportSection:
    try:
        if not pipe.poll(remaining):
            return ReportSection(
                error=f"{_format_command(arguments)} timed out after {seconds:g} seconds"
            )
        result: ReportSection = pipe.recv()
    except EOFError:
        return ReportSection(error=_format_failure(arguments))
    return result


def _format_failure(arguments: Sequence[str]) -> str:
    return f"{_format_command(arguments)} failed; see: journalctl -b -u slipway-overview"


def parse_section(line: str, out: str, err: str) -> ReportSection:
    """Parse a command's output. `line` is the command line, for error messages."""
    try:
        return ReportSection(value=json.loads(out))
    except ValueError:
        message = err.strip().removeprefix("slipway: ")
        if "invalid choice" in message or "unrecognized arguments" in message:
            message = f"this version of Slipway does not support: {line}"
        return ReportSection(error=message or f"{line} printed nothing")
