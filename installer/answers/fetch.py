"""Download an answer file from an HTTP server."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from http import HTTPStatus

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
from agent.core.key_positions import DocumentFormat
from installer.answers.locations import AnswerServer, AnswerSourceError
from installer.answers.parse import MAX_ANSWER_BYTES

REQUEST_HEADERS = {"Accept": "application/json, application/toml;q=0.5"}
SUCCESS_STATUSES = (200, 201)
# Static file servers do not support POST. The standard status is 405; Python's http.server sends
# 501.
POST_UNSUPPORTED_STATUSES = (405, 501)
# With this status and body, an answer server tells a host to keep its installed node.
ALREADY_INSTALLED_STATUS = HTTPStatus.CONFLICT
BOOT_FROM_DISK_BODY = {"start": "disk"}


class BootFromDiskRequested(SlipwayError):
    """The answer server told this host to boot the node that is installed on its disks."""


def fetch_answer(
    place: AnswerServer,
    identity: Mapping[str, object],
    report: Callable[[str], None],
    patience: RetryPolicy = RetryPolicy(),
) -> tuple[bytes, DocumentFormat]:
    """Request the answer file for the host that `identity` describes.

    Transient failures are retried, and each is passed to `report`. Raises SourceError or
    BootFromDiskRequested.
    """

    def retrying(reason: TransientHttpError, wait: float) -> None:
        report(f"{place}: {reason}; trying again in {wait:.1f} s")

    try:
        reply = retry_request(lambda: _request_answer(place, identity), retrying, patience)
    except HttpError as error:
        raise AnswerSourceError(error.message, where=str(place), hint=error.hint) from None
    if len(reply.content) > MAX_ANSWER_BYTES:
        limit = f"{MAX_ANSWER_BYTES // 1024} KiB"
        raise AnswerSourceError(f"the answer file is larger than {limit}", where=str(place))
    return reply.content, "json" if reply.kind.startswith("application/json") else "toml"


def _request_answer(place: AnswerServer, identity: Mapping[str, object]) -> HttpResponse:
    # Plain HTTP would expose the serial numbers, and an answer file with a pinned digest is the
    # same for every host anyway.
    if place.url.startswith("https:") or place.insecure:
        reply = send_request(
            place, "POST", MAX_ANSWER_BYTES, document=identity, headers=REQUEST_HEADERS
        )
        if reply.status == ALREADY_INSTALLED_STATUS and _has_json_fields(
            reply.content, BOOT_FROM_DISK_BODY
        ):
            raise BootFromDiskRequested(
                "this host is already installed and must boot from its disk", where=str(place)
            )
        if reply.status not in POST_UNSUPPORTED_STATUSES:
            check_status(reply, place, SUCCESS_STATUSES)
            return reply
    reply = send_request(place, "GET", MAX_ANSWER_BYTES, headers=REQUEST_HEADERS)
    check_status(reply, place, SUCCESS_STATUSES)
    return reply


def _has_json_fields(content: bytes, words: Mapping[str, str]) -> bool:
    """Return whether the body is a JSON object with these fields and values."""
    try:
        body = json.loads(content)
    except ValueError:
        return False
    return isinstance(body, dict) and words.items() <= body.items()
