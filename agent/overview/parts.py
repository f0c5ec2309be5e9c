"""The parts of what a node says: each is what a command of Slipway prints with --json.

A command that may hang, on a server of storage that is gone, say, runs in a process of its own: it
is ended, and takes no other with it. Those that wait for the same share a process, and ask
Pacemaker once. Processes are forked and not started anew: to start Python takes longer than most
commands.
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

from agent.cluster.pacemaker.ask import one_look
from agent.core.errors import SlipwayError
from agent.core.obstacle import obstacle_of
from agent.overview.model import Part, Subject

# Runs a command line of Slipway, prints, and gives the exit status; raises SlipwayError, OSError.
Main = Callable[[Sequence[str]], int]
COMMANDS: dict[Subject, dict[str, tuple[str, ...]]] = {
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
# Those of a subject that share a process: they read files, or wait for Pacemaker.
TOGETHER: dict[Subject, tuple[str, ...]] = {
    "node": ("status", "templates", "health"),
    "cluster": tuple(COMMANDS["cluster"]),
}
# pcs alone takes ten on a machine that is overloaded.
SECONDS = 30.0


def collect(
    commands: Mapping[str, Sequence[str]],
    main: Main,
    seconds: float = SECONDS,
    clock: Callable[[], float] = time.monotonic,
    together: Collection[str] = (),
) -> dict[str, Part]:
    """Run all of them at once. seconds: after which one that has not ended is killed; together:
    those that one process runs, one after the other.
    """
    context = multiprocessing.get_context("fork")
    running = []
    for names in filter(None, (tuple(together), *((x,) for x in commands if x not in together))):
        ours, theirs = context.Pipe(duplex=False)
        lines = [commands[name] for name in names]
        process = context.Process(target=_say, args=(theirs, main, lines))
        process.start()
        theirs.close()
        running.append((names, process, ours))
    end = clock() + seconds
    parts = {}
    for names, process, pipe in running:
        for name in names:
            parts[name] = _hear(pipe, commands[name], max(0.0, end - clock()), seconds)
        pipe.close()
        process.kill()
        process.join()
    return {name: parts[name] for name in commands}


def collect_here(subject: Subject, main: Main) -> dict[str, Part]:
    """In this process, for who stays and waits for the same programs anyway."""
    return {name: _run(main, words) for name, words in COMMANDS[subject].items()}


def _say(pipe: Connection, main: Main, lines: Iterable[Sequence[str]]) -> None:
    """In a process of its own: run the commands, and send what came of each."""
    with one_look():
        for words in lines:
            pipe.send(_run(main, words))


def _run(main: Main, words: Sequence[str]) -> Part:
    out, err = io.StringIO(), io.StringIO()
    try:
        # argparse exits for a command that this version does not have.
        with redirect_stdout(out), redirect_stderr(err), suppress(SystemExit):
            main(words)
        return part(_line(words), out.getvalue(), err.getvalue())
    except (SlipwayError, OSError) as error:
        return Part(error=str(error), obstacle=obstacle_of(error))
    except Exception:
        traceback.print_exc()
        return Part(error=_failed(words))


def _line(words: Sequence[str]) -> str:
    return f"slipway {' '.join(words)}"


def _hear(pipe: Connection, words: Sequence[str], left: float, seconds: float) -> Part:
    try:
        if not pipe.poll(left):
            return Part(error=f"{_line(words)} did not end within {seconds:g} seconds")
        said: Part = pipe.recv()
    except EOFError:
        return Part(error=_failed(words))
    return said


def _failed(words: Sequence[str]) -> str:
    return f"{_line(words)} failed; see: journalctl -b -u slipway-overview"


def part(line: str, out: str, err: str) -> Part:
    """From what a command printed. line: the command, for a person."""
    try:
        return Part(value=json.loads(out))
    except ValueError:
        said = err.strip().removeprefix("slipway: ")
        if "invalid choice" in said or "unrecognized arguments" in said:
            said = f"this version of Slipway has no: {line}"
        return Part(error=said or f"{line} printed nothing")
