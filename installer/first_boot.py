"""Load and validate the [first-boot] program before any disk is written."""

from __future__ import annotations

from collections.abc import Callable
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.core.http_client import (
    HttpError,
    HttpResponse,
    RetryPolicy,
    TransientHttpError,
    check_status,
    retry_request,
    send_request,
)
from agent.core.http_endpoint import HttpEndpoint
from agent.core.text_encoding import normalize_script
from installer.answers.hooks import FirstBoot
from installer.answers.prepared_iso import (
    FIRST_BOOT_PATH,
    MAXIMUM_PROGRAM_BYTES,
    check_first_boot_program,
)


def fetch_first_boot_program(
    table: FirstBoot,
    report: Callable[[str], None],
    medium_file: Path = FIRST_BOOT_PATH,
    patience: RetryPolicy = RetryPolicy(),
) -> bytes:
    """Read the program from the medium or download it. Raises SlipwayError.

    Transient download failures are retried, and each is passed to `report`.
    """
    if table.source == "from-iso" or table.url is None:
        where, content = str(medium_file), _read(medium_file)
    else:
        server = HttpEndpoint(
            table.url, table.cert_fingerprint or "", None, "first-boot.cert-fingerprint"
        )
        where, content = str(server), _fetch(server, report, patience)
    program = normalize_script(content)
    if program != content:
        report(f"{where}: converted Windows line endings or encoding")
    check_first_boot_program(program, where)
    return program


def _read(path: Path) -> bytes:
    try:
        with path.open("rb") as stream:
            return stream.read(MAXIMUM_PROGRAM_BYTES + 1)
    except OSError as error:
        raise SlipwayError(
            f"the first-boot program cannot be read: {error.strerror}",
            where=str(path),
            hint="Prepare the ISO with --first-boot.",
        ) from error


def _fetch(server: HttpEndpoint, report: Callable[[str], None], patience: RetryPolicy) -> bytes:
    def ask() -> HttpResponse:
        reply = send_request(server, "GET", MAXIMUM_PROGRAM_BYTES)
        check_status(reply, server)
        return reply

    def retrying(reason: TransientHttpError, wait: float) -> None:
        report(f"{server}: {reason}; trying again in {wait:.1f} s")

    try:
        return retry_request(ask, retrying, patience).content
    except HttpError as error:
        raise SlipwayError(
            f"the first-boot program cannot be downloaded: {error.message}",
            where=str(server),
            hint=error.hint,
        ) from None
