"""An error as data, for the reply of the node's service and the record of a task."""

from __future__ import annotations

import logging

from agent.core.audit import describe_failure
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.model import LenientModel

log = logging.getLogger(__name__)


class Failure(LenientModel):
    """The attributes of a SlipwayError."""

    code: ErrorCode = ErrorCode.FAILED
    message: str
    where: str | None = None
    hint: str | None = None
    field: str = ""

    @classmethod
    def from_exception(cls, error: BaseException) -> Failure:
        """Describe an exception. An unexpected one is logged with its traceback."""
        if isinstance(error, SlipwayError):
            message, where, hint = map(_encodable, (error.message, error.where, error.hint))
            return cls(
                code=error.code, message=message or "", where=where, hint=hint, field=error.field
            )
        if isinstance(error, OSError):
            where = _encodable(error.filename and str(error.filename))
            return cls(message=describe_failure(error), where=where)
        log.error("unexpected error", exc_info=error)
        return cls(
            message=f"unexpected error: {describe_failure(error)}",
            hint="See the node's journal: journalctl -u slipway-api -u slipway-rest "
            "-u 'slipway-task@*'",
        )

    def to_exception(self) -> SlipwayError:
        """Return the error to raise in the caller's process."""
        transient = self.code in (ErrorCode.UNAVAILABLE, ErrorCode.NO_QUORUM)
        kind = TransientError if transient else SlipwayError
        return kind(
            self.message, where=self.where, hint=self.hint, code=self.code, field=self.field
        )


def _encodable(text: str | None) -> str | None:
    """Replace the bytes of a file name that are not UTF-8, which JSON cannot hold."""
    return text and text.encode(errors="replace").decode()
