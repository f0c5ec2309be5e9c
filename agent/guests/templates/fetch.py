"""Fetches templates by name into the store, trying the sources in order."""

from __future__ import annotations

import errno
import hashlib
import shutil
import threading
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from agent.core.cancellation import Cancelled
from agent.core.errors import ErrorCode
from agent.core.http_client import HttpError, RetryPolicy
from agent.core.http_download import ONE_TRY, PATIENT, Downloader
from agent.core.progress import Meter, metering
from agent.guests.templates.catalogue import (
    Template,
    TemplateError,
    expand_with_default_arch,
    find_template,
)
from agent.guests.templates.free_space import NoSpaceError, reserve_space
from agent.guests.templates.sources import read_catalogue
from agent.guests.templates.store import StoredTemplate, TemplateStore
from agent.node.config import TemplateSource
from agent.runtime.dispatch.member_downloads import MemberDownloader

PARALLEL_DOWNLOADS = 3

# The arguments are the name, the bytes received, and the total size if it is known.
FetchProgress = Callable[[str, int, int | None], None]


class TemplateFetcher:
    """Fetches templates. Several threads may use it at once."""

    def __init__(
        self,
        store: TemplateStore,
        sources: Sequence[TemplateSource],
        *,
        proxy: str = "",
        patience: RetryPolicy = PATIENT,
        progress: FetchProgress = lambda name, done, size: None,
    ) -> None:
        self.store = store
        self.sources = sources
        self.proxy = proxy
        self.patience = patience
        self.progress = progress
        self._catalogues: dict[str, tuple[Template, ...]] = {}
        self._reading = threading.Lock()
        self._cancelled = threading.Event()

    def fetch_all(self, names: Iterable[str]) -> dict[str, StoredTemplate | TemplateError]:
        """Fetch templates in parallel. Return the entry or the error for each name.

        Ctrl-C stops the downloads, and deletes their partial files.
        """
        self._cancelled.clear()
        with ThreadPoolExecutor(PARALLEL_DOWNLOADS) as pool:
            try:
                return dict(pool.map(self._outcome, dict.fromkeys(names)))
            except KeyboardInterrupt:
                self._cancelled.set()
                raise

    def fetch(self, name: str) -> StoredTemplate:
        """Fetch a template unless it is stored. Raises TemplateError with each source's reason."""
        if entry := self.store.find(name):
            return entry
        reasons = []
        for source in self.sources:
            try:
                return self._fetch_from(source, name)
            except NoSpaceError:
                raise
            except (TemplateError, HttpError) as error:
                reasons.append(f"{source.name}: {' '.join(str(error).split())}")
        raise TemplateError(
            f"the template {name} cannot be fetched",
            hint="\n  ".join(reasons) or "there are no sources",
            code=ErrorCode.UNAVAILABLE,
        )

    def available(self, source: TemplateSource) -> tuple[Template, ...]:
        """Return the source's catalogue, which is cached. Raises TemplateError or HttpError."""
        with self._reading:
            if source.name not in self._catalogues:
                self._catalogues[source.name] = read_catalogue(source, self._web(source))
            return self._catalogues[source.name]

    def _outcome(self, name: str) -> tuple[str, StoredTemplate | TemplateError]:
        try:
            return name, self.fetch(name)
        except TemplateError as error:
            return name, error

    def _fetch_from(self, source: TemplateSource, name: str) -> StoredTemplate:
        template = self._find(source, name)
        try:
            return self._obtain(source, template, name)
        except NoSpaceError:
            raise
        except (TemplateError, HttpError):
            # The source may have replaced the file with a newer version since it was listed.
            with self._reading:
                self._catalogues.pop(source.name, None)
            newer = self._find(source, name)
            if newer == template:
                raise
            return self._obtain(source, newer, name)

    def _find(self, source: TemplateSource, name: str) -> Template:
        template = find_template(self.available(source), name)
        if template is None:
            raise TemplateError("has no such template")
        return template

    def _obtain(self, source: TemplateSource, template: Template, wanted: str) -> StoredTemplate:
        name = _kept_name(template, wanted)
        with self.store.partial(template.digests[0][1]) as partial:
            # Another process may have fetched it while this one waited for the lock.
            if entry := self.store.find(name) or self._same_content(template, name):
                return entry
            try:
                self._raise_if_cancelled()
                self._transfer(source, template, partial, name)
            finally:
                if self._cancelled.is_set():
                    partial.unlink(missing_ok=True)
            self._raise_if_cancelled()
            verify_digests(partial, template)
            return self.store.keep(name, template.suffix, partial)

    def _raise_if_cancelled(self) -> None:
        if self._cancelled.is_set():
            raise Cancelled

    def _same_content(self, template: Template, name: str) -> StoredTemplate | None:
        entry = self.store.with_digest(dict(template.digests).get("sha256", ""))
        return self.store.also_call(entry, name) if entry else None

    def _transfer(
        self, source: TemplateSource, template: Template, partial: Path, name: str
    ) -> None:
        def progress(done: int, size: int | None) -> None:
            self._raise_if_cancelled()
            self.progress(name, done, size)

        try:
            if "://" in template.location:
                web = self._web(source)
                web.download(
                    template.location, partial, template.size_bytes, progress, reserve_space
                )
            else:
                copy_local_template(Path(template.location), partial)
        except OSError as error:
            if error.errno != errno.ENOSPC:
                raise TemplateError(
                    f"cannot be written: {error.strerror}", where=str(partial)
                ) from error
            partial.unlink(missing_ok=True)
            raise NoSpaceError("the disk is full", where=str(partial.parent)) from error

    def _web(self, source: TemplateSource) -> Downloader:
        if source.kind == "member":
            # Do not wait for a member that is offline.
            return MemberDownloader(patience=ONE_TRY)
        return Downloader(source.ca, self.proxy, self.patience)


def verify_digests(partial: Path, template: Template) -> None:
    """Verify every digest. On a mismatch, delete the file and raise TemplateError."""
    for algorithm, wanted in template.digests:
        with partial.open("rb") as stream:
            digest = hashlib.file_digest(stream, algorithm).hexdigest()
        if digest != wanted.lower():
            partial.unlink()
            raise TemplateError(
                f"the file's {algorithm} is {digest}, the catalogue says {wanted}",
                where=template.location,
            )


def copy_local_template(source: Path, target: Path) -> None:
    """Copy a template from a local directory. Raises TemplateError, NoSpaceError, OSError."""
    try:
        size = source.stat().st_size
    except OSError as error:
        raise TemplateError(f"cannot be read: {error.strerror}", where=str(source)) from error
    target.write_bytes(b"")
    reserve_space(target, 0, size)
    with metering(Meter(f"Copying {source.name}", lambda: (target.stat().st_size, size))):
        shutil.copyfile(source, target)


def _kept_name(template: Template, wanted: str) -> str:
    """Return the requested name as the catalogue has it, with its architecture."""
    return next(name for name in expand_with_default_arch(wanted) if name in template.names)
