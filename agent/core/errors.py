"""Errors that tell the user what failed, where, and what to do.

Every error that Slipway raises on purpose is a SlipwayError. Only the command line prints errors
and exits.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from enum import StrEnum

from agent.core.urls import mask_secrets

# The programs that a workstation may lack, by Debian package.
PROGRAMS = {
    "dnsmasq-base": ("dnsmasq",),
    "iproute2": ("ip",),
    "ipmitool": ("ipmitool",),
    "lvm2": ("pvs",),
    "network-manager": ("nmcli",),
    "nginx": ("nginx",),
    "udev": ("udevadm",),
    "util-linux": ("lsblk", "lscpu", "setpriv", "unshare", "wipefs"),
    "xorriso": ("xorriso",),
}


class ErrorCode(StrEnum):
    """The kind of an error, for programs."""

    NOT_FOUND = "not-found"
    CONFLICT = "conflict"
    INVALID = "invalid"
    FORBIDDEN = "forbidden"
    NO_QUORUM = "no-quorum"
    UNAVAILABLE = "unavailable"
    FAILED = "failed"


class SlipwayError(Exception):
    """An error that the user can understand and act on.

    Attributes:
        message: What failed, in one sentence.
        where: The file, device, address or step concerned.
        hint: What to do about it.
        code: The kind of error. A subclass may have another default.
        field: The request's field whose value is the cause, such as "hardware.cores", or "".

    Credentials and queries in URLs are masked in the texts, because errors end up in logs.
    """

    code = ErrorCode.FAILED
    field = ""

    def __init__(
        self,
        message: str,
        *,
        where: str | None = None,
        hint: str | None = None,
        code: ErrorCode | None = None,
        field: str = "",
    ) -> None:
        self.code = code or self.code
        self.field = field
        self.message = mask_secrets(message)
        self.where = where and mask_secrets(where)
        self.hint = hint and mask_secrets(hint)
        super().__init__(self.message)

    def __str__(self) -> str:
        text = f"{self.where}: {self.message}" if self.where else self.message
        return f"{text}\n  {self.hint}" if self.hint else text


class TransientError(SlipwayError):
    """The operation is not possible now, but a retry may succeed."""

    code = ErrorCode.UNAVAILABLE


class OperatorRequiredError(SlipwayError):
    """An operator must intervene; the hint says how."""


class FatalError(SlipwayError):
    """The node cannot reach its configured state."""


class CommandFailed(SlipwayError):
    """A program exited with an unexpected status. `output` is the end of its output."""

    def __init__(self, argv: tuple[str, ...], status: int, output: str) -> None:
        self.argv = argv
        self.status = status
        self.output = output
        ended = f"was killed by signal {-status}" if status < 0 else f"exited with status {status}"
        super().__init__(f"{argv[0]} {ended}", where=" ".join(argv), hint=output or None)


class CommandTimeout(SlipwayError):
    """A program exceeded its timeout and was killed."""

    def __init__(self, argv: tuple[str, ...], seconds: float) -> None:
        self.argv = argv
        super().__init__(
            f"{argv[0]} timed out after {seconds:g} seconds and was killed",
            where=" ".join(argv),
        )


class ToolMissing(SlipwayError):
    """A required program is not installed."""

    def __init__(self, name: str) -> None:
        package = find_debian_package(name)
        hint = f"Install it with: apt install {package}" if package else f"Install {name}."
        super().__init__(f"the program {name} was not found", hint=hint)


class ContainerError(SlipwayError):
    """A container operation is invalid or impossible."""

    code = ErrorCode.INVALID


@contextmanager
def blaming(field: str) -> Iterator[None]:
    """Name a request's field as the cause of the errors that do not name one yet."""
    try:
        yield
    except SlipwayError as error:
        error.field = error.field or field
        raise


def find_debian_package(program: str) -> str | None:
    """Return the package that provides a program, if it is listed here."""
    return next((package for package, names in PROGRAMS.items() if program in names), None)
