"""The API's errors: an HTTP status, a message, and a reason for each invalid parameter."""

from __future__ import annotations

from collections.abc import Mapping
from http import HTTPStatus

from agent.core.errors import ErrorCode
from agent.core.failure import Failure

MAX_MESSAGE_CHARACTERS = 1000


class ApiError(Exception):
    """A failed request. Clients match the message's text, so it is sent as it is."""

    def __init__(self, status: int, message: str, errors: Mapping[str, str] | None = None) -> None:
        super().__init__(status, message, errors)
        self.status, self.message, self.errors = int(status), message, dict(errors or {})

    def __str__(self) -> str:
        return self.message


def invalid(name: str, reason: str) -> ApiError:
    """Return the error for a parameter that is invalid or not supported."""
    return invalid_parameters({name: reason})


def invalid_parameters(errors: Mapping[str, str]) -> ApiError:
    """Return the error for several parameters. Many clients show only its message."""
    reasons = "; ".join(f"{name}: {reason}" for name, reason in errors.items())
    message = f"Parameter verification failed. {reasons}"[:MAX_MESSAGE_CHARACTERS]
    return ApiError(HTTPStatus.BAD_REQUEST, message, errors)


def translate_error(error: Exception) -> ApiError:
    """Return any exception as the API reports it. An unexpected one is logged."""
    if isinstance(error, ApiError):
        return error
    failure = Failure.from_exception(error)
    is_refusal = failure.code == ErrorCode.FORBIDDEN
    status = HTTPStatus.FORBIDDEN if is_refusal else HTTPStatus.INTERNAL_SERVER_ERROR
    return ApiError(status, format_failure(failure))


def format_failure(failure: Failure) -> str:
    """Describe a failure in one line. The message comes first, as some clients shorten the text."""
    text = f"{failure.message} ({failure.where})" if failure.where else failure.message
    return " ".join((f"{text}. {failure.hint}" if failure.hint else text).split())
