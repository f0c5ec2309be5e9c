"""Download an answer file from an HTTP server."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping
from http import HTTPStatus

from agent.core.errors import SlipwayError
from installer.answers.parse import MAXIMUM_BYTES
from installer.answers.places import SourceError, Web
from installer.answers.positions import Format
from installer.core.web import Patience, Reply, TryAgain, WebError, check_status, persist, request

HEADERS = {"Accept": "application/json, application/toml;q=0.5"}
SUCCESS = (200, 201)
# Static file servers do not support POST. The standard status is 405; Python's http.server sends
# 501.
NO_POST = (405, 501)
# With this status and body, an answer server tells a host to keep its installed node.
HAS_NODE = HTTPStatus.CONFLICT
START_FROM_DISK = {"start": "disk"}


class StartFromDisk(SlipwayError):
    """The answer server told this host to boot the node that is installed on its disks."""


def fetch(
    place: Web,
    identity: Mapping[str, object],
    report: Callable[[str], None],
    patience: Patience = Patience(),
) -> tuple[bytes, Format]:
    """Request the answer file for the host that `identity` describes.

    Transient failures are retried, and each is passed to `report`. Raises SourceError or
    StartFromDisk.
    """

    def retrying(reason: TryAgain, wait: float) -> None:
        report(f"{place}: {reason}; trying again in {wait:.1f} s")

    try:
        reply = persist(lambda: _request_answer(place, identity), retrying, patience)
    except WebError as error:
        raise SourceError(error.message, where=str(place), hint=error.hint) from None
    if len(reply.content) > MAXIMUM_BYTES:
        limit = f"{MAXIMUM_BYTES // 1024} KiB"
        raise SourceError(f"the answer file is larger than {limit}", where=str(place))
    return reply.content, "json" if reply.kind.startswith("application/json") else "toml"


def _request_answer(place: Web, identity: Mapping[str, object]) -> Reply:
    # Plain HTTP would expose the serial numbers, and an answer file with a pinned digest is the
    # same for every host anyway.
    if place.url.startswith("https:") or place.insecure:
        reply = request(place, "POST", MAXIMUM_BYTES, document=identity, headers=HEADERS)
        if reply.status == HAS_NODE and _has_json_fields(reply.content, START_FROM_DISK):
            raise StartFromDisk(
                "this host is already installed and must boot from its disk", where=str(place)
            )
        if reply.status not in NO_POST:
            check_status(reply, place, SUCCESS)
            return reply
    reply = request(place, "GET", MAXIMUM_BYTES, headers=HEADERS)
    check_status(reply, place, SUCCESS)
    return reply


def _has_json_fields(content: bytes, words: Mapping[str, str]) -> bool:
    """Return whether the body is a JSON object with these fields and values."""
    try:
        body = json.loads(content)
    except ValueError:
        return False
    return isinstance(body, dict) and words.items() <= body.items()
