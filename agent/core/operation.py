"""Operations, which are the things that a user can do, and their registry.

An operation is a function in a package's `operations.py` that takes a typed request, takes its own
locks, prints nothing, and returns a typed result. One that reads the cluster's state takes a
`ClusterSnapshot` as its second argument. `@operation` registers it. Authorization, the audit log,
forwarding, tasks and the routes of the node's service are derived from the registry.
"""

from __future__ import annotations

import importlib
import shlex
from collections.abc import Callable, Iterable, Mapping
from contextlib import ExitStack
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cached_property
from typing import Annotated, Any, Generic, TypeVar, get_type_hints

from pydantic import BaseModel, PlainSerializer, SecretStr, TypeAdapter, ValidationError

from agent.core.caller import Role
from agent.core.command_plan import Command, run_plan
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel, Model
from agent.core.process import run
from agent.core.request_fields import Open
from agent.core.scope import Scope
from agent.core.urls import mask_secrets
from agent.features import OPERATIONS

# A request's field that is sent to the node that runs the operation, but never logged.
Secret = Annotated[SecretStr, PlainSerializer(SecretStr.get_secret_value, when_used="json")]


class Request(Model):
    """An operation's arguments. Invalid values raise SlipwayError.

    A request may run in another process or on another node. It therefore holds the contents of the
    caller's files, and no relative paths.
    """

    def __init__(self, /, **values: Any) -> None:
        try:
            super().__init__(**values)
        except ValidationError as error:
            # A misspelt field explains a missing one.
            first = min(error.errors(), key=lambda each: each["type"] != "extra_forbidden")
            # The value is not quoted, because it may be a secret.
            reason = first["msg"].removeprefix("Value error, ")
            where = ".".join(map(str, first["loc"]))
            raise SlipwayError(
                reason, where=where or None, code=ErrorCode.INVALID, field=where
            ) from None

    def dump_given_values(self) -> dict[str, Any]:
        """Return the fields that differ from their defaults, as JSON's types.

        A member with the previous release rejects the fields that it does not know.
        """
        unchanged = {
            name
            for name, field in type(self).model_fields.items()
            if getattr(self, name) == field.get_default(call_default_factory=True)
        }
        return self.model_dump(mode="json", exclude=unchanged)


class ChangeRequest(Request):
    """The arguments of a change that can return its plan instead of running it."""

    dry_run: Open[bool] = False


class Plan(LenientModel):
    """The result of a change: after a dry run the shell commands, and otherwise none."""

    commands: tuple[str, ...] = ()

    def __add__(self, other: Plan) -> Plan:
        return Plan(commands=(*self.commands, *other.commands))


def apply_plan(commands: Iterable[Command], *, dry_run: bool = False, undo: bool = False) -> Plan:
    """Run the commands, or only return them. `undo` and errors are as for `run_plan`."""
    if dry_run:
        return Plan(commands=tuple(map(str, commands)))
    run_plan(commands, run, undo=undo)
    return Plan()


# Whether the running operation only plans.
IS_DRY_RUN = ContextVar("is_dry_run", default=False)
_clean_ups: ContextVar[ExitStack | None] = ContextVar("clean_ups", default=None)


def call_after_operation(function: Callable[[], object]) -> bool:
    """Call a function when the outermost running operation ends, whatever its outcome.

    Returns False if no operation is running.
    """
    if stack := _clean_ups.get():
        stack.callback(function)
    return stack is not None


RequestT = TypeVar("RequestT", bound=Request)
ResultT = TypeVar("ResultT")
_Function = Callable[[RequestT], ResultT] | Callable[[RequestT, Any], ResultT]


@dataclass(frozen=True)
class Operation(Generic[RequestT, ResultT]):
    """An entry of the registry. Calling it runs the function here, as part of the caller's work.

    Attributes:
        name: The command's words, joined by dots, such as "container.start".
        role: The lowest role that may call it.
        changes: It may change something, so it is audited.
        task: It takes long, so it runs as a task.
        locate: Returns the member that must run a request, or "" for the node that received it.
        scope: Says which guests a request concerns. Without one, the caller needs the role on the
            whole cluster.
    """

    name: str
    function: Callable[..., ResultT]
    role: Role
    changes: bool
    task: bool
    locate: Callable[[RequestT], str] | None
    scope: Scope | None = None

    def __call__(self, request: RequestT, snapshot: object = None) -> ResultT:
        """Without the caller's snapshot, a function that takes one gets a new one."""
        more = [snapshot or kind() for kind in self._argument_types[1:]]
        with ExitStack() as stack:
            stack.callback(IS_DRY_RUN.reset, IS_DRY_RUN.set(getattr(request, "dry_run", False)))
            if not _clean_ups.get():
                stack.callback(_clean_ups.reset, _clean_ups.set(stack))
            return self.function(request, *more)

    def is_change(self, request: RequestT) -> bool:
        """Return whether this request may change something; a dry run does not."""
        return self.changes and not (isinstance(request, ChangeRequest) and request.dry_run)

    def describe(self, request: RequestT) -> str:
        """Describe a request in one line, without secrets."""
        values = request.model_dump(exclude_defaults=True).items()
        words = (f"{key}={shlex.quote(_format_value(value))}" for key, value in values)
        return mask_secrets(" ".join(("slipway", *self.name.split("."), *words)))

    def parse_request(self, values: Mapping[str, Any]) -> RequestT:
        """Validate a request in JSON form. Raises SlipwayError."""
        request: RequestT = self.request_type(**values)
        return request

    def parse_result(self, value: Any) -> ResultT:
        """Validate a result in JSON form."""
        return self._result.validate_python(value)

    def dump_result(self, result: ResultT) -> Any:
        """Return a result in JSON form."""
        return self._result.dump_python(result, mode="json")

    def prepare(self) -> None:
        """Build the validators of its request and result, which otherwise its first call does."""
        self.request_type.model_rebuild()
        self._result.rebuild()
        result = get_type_hints(self.function)["return"]
        if isinstance(result, type) and issubclass(result, BaseModel):
            result.model_rebuild()

    @property
    def request_type(self) -> type[RequestT]:
        """The class of its requests."""
        found: type[RequestT] = self._argument_types[0]
        return found

    @cached_property
    def _argument_types(self) -> list[Any]:
        return [kind for name, kind in get_type_hints(self.function).items() if name != "return"]

    @cached_property
    def _result(self) -> TypeAdapter[ResultT]:
        return TypeAdapter(get_type_hints(self.function, include_extras=True)["return"])


_registry: dict[str, Operation[Any, Any]] = {}


def operation(
    name: str,
    *,
    role: Role,
    changes: bool,
    task: bool = False,
    locate: Callable[[Any], str] | None = None,
    scope: Scope | None = None,
) -> Callable[[_Function[RequestT, ResultT]], Operation[RequestT, ResultT]]:
    """Register a function as an operation. The arguments are the attributes of Operation."""

    def register(function: _Function[RequestT, ResultT]) -> Operation[RequestT, ResultT]:
        if name in _registry:
            raise ValueError(f"the operation {name} is registered twice")
        made = _registry[name] = Operation(name, function, role, changes, task, locate, scope)
        return made

    return register


def load_operations(module: str = "") -> Mapping[str, Operation[Any, Any]]:
    """Import all modules with operations, or only one, and return the registry by name."""
    for name in [module] if module else OPERATIONS:
        importlib.import_module(name)
    return _registry


def _format_value(value: object) -> str:
    if isinstance(value, dict):
        return ",".join(f"{key}={_format_value(each)}" for key, each in value.items())
    return ",".join(map(_format_value, value)) if isinstance(value, tuple | list) else str(value)
