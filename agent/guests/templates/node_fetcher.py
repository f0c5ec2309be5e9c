"""Sets up a fetcher with this node's sources, and reports its progress."""

from __future__ import annotations

import threading
import time

from agent.core.errors import ErrorCode
from agent.core.progress import METER_SECONDS, report_output, report_progress
from agent.core.sizes import format_megabytes
from agent.guests.templates.applied_sources import select_sources
from agent.guests.templates.catalogue import TemplateError
from agent.guests.templates.fetch import TemplateFetcher
from agent.guests.templates.peer_source import list_peer_sources
from agent.guests.templates.store import TemplateStore
from agent.node import config


def make_fetcher(settings: config.TemplateConfig, only: str | None = None) -> TemplateFetcher:
    """Return a fetcher for all sources, other nodes first, or for the source `only`.

    Raises TemplateError if there is no such source.
    """
    known = (*list_peer_sources(), *select_sources(settings.sources))
    sources = [source for source in known if only in (None, source.name)]
    if only and not sources:
        names = ", ".join(source.name for source in known)
        raise TemplateError(
            f"there is no source {only}",
            hint=f"known sources: {names or 'none'}",
            code=ErrorCode.NOT_FOUND,
        )
    return TemplateFetcher(
        TemplateStore(), sources, proxy=settings.proxy, progress=DownloadReporter().show
    )


class DownloadReporter:
    """Reports the bytes of all downloads each second, and a line for every 10 % of each.

    If a size is unknown, there is a line for every 64 MiB.
    """

    def __init__(self) -> None:
        self._shown: dict[str, int] = {}
        self._bytes: dict[str, tuple[int, int]] = {}
        self._due = 0.0
        self._lock = threading.Lock()

    def show(self, name: str, done: int, size: int | None) -> None:
        """Report a template's progress if a report is due. Sizes are in bytes."""
        part = done * 10 // size if size else done >> 26
        with self._lock:
            self._bytes[name] = done, size or 0
            if self._shown.get(name) != part:
                self._shown[name] = part
                share = f"{part * 10:3} % of " if size else ""
                report_output(f"{name}: {share}{format_megabytes(size or done)}")
            if time.monotonic() >= self._due:
                self._due = time.monotonic() + METER_SECONDS
                received, sizes = zip(*self._bytes.values())
                report_progress("Downloading", sum(received), sum(sizes) if all(sizes) else 0)
