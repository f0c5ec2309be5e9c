"""Connect the engine's events to the log, the consoles, an event server and the socket."""

from __future__ import annotations

import logging
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

from agent.core.consoles import ACTIVE, DEVICES, MultiConsoleWriter
from agent.core.errors import SlipwayError
from installer.core.kernel_cmdline import CMDLINE_PATH
from installer.report.event_forwarding import EventForwarder, parse_event_server
from installer.report.events import EventReporter
from installer.report.server import SOCKET_PATH, EventServer
from installer.report.text_listeners import ConsoleListener, log_event
from installer.session.host import LiveHost
from installer.session.session import Session


def configure_logging(path: Path) -> None:
    """Log to this file and to standard error, which goes to the journal."""
    path.parent.mkdir(parents=True, exist_ok=True)
    handlers: list[logging.Handler] = [logging.FileHandler(path), logging.StreamHandler()]
    form = "%(asctime)s %(levelname)s %(name)s: %(message)s"
    logging.basicConfig(level=logging.DEBUG, format=form, handlers=handlers, force=True)


@contextmanager
def open_report_and_session() -> Iterator[tuple[EventReporter, Session]]:
    """Yield a report with all listeners attached, and the session for the socket's clients."""
    servers: list[EventServer] = []

    def publish(topic: str, text: str) -> None:
        for server in servers:
            server.publish(topic, text)

    session = Session(LiveHost(), publish)
    report = EventReporter(
        [log_event, ConsoleListener(MultiConsoleWriter(ACTIVE, DEVICES), session.consoles)]
    )
    with _report_to_server(report), _report_to_clients(report, session, servers):
        yield report, session


@contextmanager
def _report_to_server(report: EventReporter) -> Iterator[None]:
    try:
        server = parse_event_server(CMDLINE_PATH.read_text(errors="replace"))
    except SlipwayError as error:
        report.message(f"warning: events are not sent to the event server: {error}")
        server = None
    if server is None:
        yield
        return
    listener = EventForwarder(server)
    report.listeners.append(listener)
    try:
        yield
    finally:
        report.listeners.remove(listener)
        if problem := listener.close():
            report.message(f"warning: {problem}")


@contextmanager
def _report_to_clients(
    report: EventReporter, session: Session, servers: list[EventServer]
) -> Iterator[None]:
    try:
        server = EventServer(answering=session)
    except OSError as error:
        report.message(
            f"warning: front ends cannot connect: cannot listen on {SOCKET_PATH}: {error.strerror}"
        )
        yield
        return
    report.listeners.append(server)
    servers.append(server)
    try:
        yield
    finally:
        server.close()
