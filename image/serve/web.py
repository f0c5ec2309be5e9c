"""Shared request handling: body size limits, the client's address, and error responses."""

from __future__ import annotations

import logging
import re
from urllib.parse import quote

from starlette.requests import ClientDisconnect, Request
from starlette.responses import JSONResponse, PlainTextResponse, Response

from agent.core.errors import SlipwayError
from image.serve.answer_access import ApprovalPendingError, RequestDeniedError
from image.serve.answers import AnswerRenderError
from image.serve.facts import InvalidFactsError
from image.serve.machines import MachineNotFoundError
from image.serve.match import AmbiguousMatchError
from image.serve.report_parser import InvalidReportError
from image.serve.states import TransitionRefusedError
from image.serve.store import StoreError
from image.serve.tokens import InvalidTokenError

# nginx puts the client's address into this header. Only nginx can reach the server.
CLIENT_HEADER = "x-real-ip"
BEARER = re.compile(r"Bearer +([!-~]{1,512})", re.IGNORECASE)
# A machine that is told 425 or 503 asks again.
RETRY_AFTER_SECONDS = 10

log = logging.getLogger(__name__)


class BadRequest(SlipwayError):
    """The request cannot be understood."""


class NotAuthorizedError(SlipwayError):
    """The client is not logged in, or its form token is invalid."""


class TooManyAttemptsError(SlipwayError):
    """The client has made too many failed login attempts."""


class BodyTooLargeError(SlipwayError):
    """The request's body is larger than it may be."""


STATUS: dict[type[SlipwayError], int] = {
    BadRequest: 400,
    InvalidFactsError: 400,
    InvalidReportError: 400,
    InvalidTokenError: 401,
    RequestDeniedError: 403,
    NotAuthorizedError: 403,
    MachineNotFoundError: 404,
    TransitionRefusedError: 409,
    BodyTooLargeError: 413,
    TooManyAttemptsError: 429,
    ApprovalPendingError: 425,
    AmbiguousMatchError: 503,
    AnswerRenderError: 503,
    StoreError: 503,
}


async def read_body(request: Request, limit_bytes: int) -> bytes:
    """The request's whole body. Raises TooLarge, BadRequest."""
    content = bytearray()
    try:
        async for chunk in request.stream():
            content += chunk
            if len(content) > limit_bytes:
                raise BodyTooLargeError(f"the body is larger than {limit_bytes} bytes")
    except ClientDisconnect:
        raise BadRequest("the body was cut off") from None
    return bytes(content)


def read_bearer_token(request: Request) -> str:
    """The bearer token. Raises InvalidTokenError without one."""
    found = BEARER.fullmatch(request.headers.get("authorization", ""))
    if not found:
        raise InvalidTokenError("there is no bearer token", hint="Authorization: Bearer TOKEN")
    return found[1]


def client_address(request: Request) -> str:
    """The client's address."""
    return request.headers.get(CLIENT_HEADER, "")


async def on_error(request: Request, error: Exception) -> Response:
    """Log an error, and return its HTTP response."""
    # The URL of virtual media is secret.
    path = re.sub("^/media/.*", "/media/", request.scope["path"])
    who = f"{client_address(request)} {request.method} {quote(path)}"
    if not isinstance(error, SlipwayError):
        log.error("%s: a defect of the server", who, exc_info=error)
        # uvicorn closes the connection afterwards, so nginx must not reuse it.
        closing = {"Connection": "close"}
        return JSONResponse({"error": "a defect of the server; its log tells more"}, 500, closing)
    status = STATUS.get(type(error), 500)
    log.warning("%s: %d: %s", who, status, " ".join(str(error).split()))
    if "text/html" in request.headers.get("accept", ""):
        return PlainTextResponse(f"{error}\n", status)
    content = {"error": error.message} | ({"hint": error.hint} if error.hint else {})
    again = {"Retry-After": str(RETRY_AFTER_SECONDS)} if status in (425, 503) else {}
    return JSONResponse(content, status, again)
