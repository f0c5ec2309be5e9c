"""Collects the sections of a node's report, so that one that fails or hangs affects only itself.

A section that may hang, for example on an unreachable storage server, runs in its own process,
which can be killed without affecting the others. Sections that wait for the same service share a
process and its cached Pacemaker queries. Processes are forked, because starting Python takes longer
than most sections.
"""

from __future__ import annotations

import multiprocessing
import time
import traceback
from collections.abc import Callable, Collection, Iterable, Mapping
from multiprocessing.connection import Connection

from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.core.progress import listening
from agent.monitoring.overview.model import ReportSection
from agent.monitoring.overview.sections import Section

# pcs alone can take ten seconds on an overloaded server.
SECTION_TIMEOUT = 30.0


def collect_in_children(
    sections: Mapping[str, Section],
    seconds: float = SECTION_TIMEOUT,
    clock: Callable[[], float] = time.monotonic,
    together: Collection[str] = (),
) -> dict[str, ReportSection]:
    """Read the sections in parallel, in forked processes.

    Args:
        seconds: The timeout after which an unfinished section is killed.
        together: Sections that are read sequentially in one process.
    """
    context = multiprocessing.get_context("fork")
    running = []
    for names in filter(None, (tuple(together), *((x,) for x in sections if x not in together))):
        receiver, sender = context.Pipe(duplex=False)
        shared = [sections[name] for name in names]
        process = context.Process(target=_read_in_child, args=(sender, shared))
        process.start()
        sender.close()
        running.append((names, process, receiver))
    end = clock() + seconds
    parts = {}
    for names, process, pipe in running:
        for name in names:
            parts[name] = _receive(pipe, sections[name], max(0.0, end - clock()), seconds)
        pipe.close()
        process.kill()
        process.join()
    return {name: parts[name] for name in sections}


def collect_in_process(sections: Mapping[str, Section]) -> dict[str, ReportSection]:
    """Read the sections in this process, for a daemon that waits for them anyway."""
    return {name: _read(section) for name, section in sections.items()}


def _read_in_child(pipe: Connection, sections: Iterable[Section]) -> None:
    for section in sections:
        pipe.send(_read(section))


def _read(section: Section) -> ReportSection:
    try:
        # An operation's warnings would fill the journal, as reports are read every few seconds.
        with listening(lambda _message: None):
            return section.read()
    except (SlipwayError, OSError) as error:
        return ReportSection(error=str(error), obstacle=describe_error_with_remedy(error))
    except Exception:
        traceback.print_exc()
        return _describe_crash(section)


def _receive(pipe: Connection, section: Section, remaining: float, seconds: float) -> ReportSection:
    try:
        if not pipe.poll(remaining):
            return ReportSection(error=f"{section.command} timed out after {seconds:g} seconds")
        result: ReportSection = pipe.recv()
    except EOFError:
        return _describe_crash(section)
    return result


def _describe_crash(section: Section) -> ReportSection:
    return ReportSection(error=f"{section.command} failed; see: journalctl -b -u slipway-api")
