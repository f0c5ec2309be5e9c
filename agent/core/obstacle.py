"""A one-line description of a problem, with its remedy."""

from __future__ import annotations

from pydantic import BaseModel, ConfigDict

from agent.core.errors import CommandFailed, CommandTimeout, SlipwayError


class ProblemWithRemedy(BaseModel):
    """A problem (`what`) and its remedy (`todo`), which is often a command and may be empty."""

    model_config = ConfigDict(frozen=True, extra="ignore")

    what: str
    todo: str = ""

    def __str__(self) -> str:
        return f"{self.what} - {self.todo}" if self.todo else self.what


def describe_error_with_remedy(error: Exception) -> ProblemWithRemedy:
    """Describe an exception, with problem and remedy on one line each."""
    todo = ""
    match error:
        case CommandFailed():
            # `where` is the whole command line and `hint` is the tool's output, not a remedy.
            what = ": ".join(filter(None, (error.message, error.output)))
        case CommandTimeout():
            what = error.message
        case SlipwayError():
            what = f"{error.where}: {error.message}" if error.where else error.message
            todo = error.hint or ""
        case OSError(filename=str(name)):
            what = f"{name}: {error.strerror}"
        case OSError():
            what = error.strerror or str(error)
        case _:
            what = f"unexpected error: {type(error).__name__}: {error}"
    return ProblemWithRemedy(what=" ".join(what.split()), todo=" ".join(todo.split()))
