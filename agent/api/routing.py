"""The registry of routes, which are in the modules `routes.py` and `*_routes.py` of this package.

A route is a function that takes its Parameters and returns the answer's data: JSON values, models,
or bytes that are JSON already. It returns booleans as 1 and 0. It runs on behalf of the caller.

* An ordinary function runs in a forked worker. It may block, and calls operations through
  `agent.runtime.dispatch.router.call`.
* An `async` function runs in the server's event loop, and shares the server's memory. It must not
  block or start threads; `agent.api.workers.run_in_worker` does such work for it.
* A function with a second argument receives the request's body as an Upload. Its Parameters have
  only the values of the path and the query.

In a path, `{name}` is one segment, and `{name:path}` is the rest. `{name:a|b}` registers one route
for each word. The decorator can be repeated.
"""

from __future__ import annotations

import importlib
import inspect
import re
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cache, cached_property
from http import HTTPStatus
from pathlib import Path
from typing import Any, BinaryIO, Literal, TypeVar, get_type_hints

from agent.api.errors import ApiError
from agent.api.parameters import Parameters
from agent.core.caller import Role

PREFIX = "/api2/json"
PACKAGE = Path(__file__).parent
Method = Literal["GET", "POST", "PUT", "DELETE"]
FunctionT = TypeVar("FunctionT", bound=Callable[..., Any])

# The IP address from which the current request came.
client_address: ContextVar[str] = ContextVar("client_address", default="")


class Document(bytes):
    """A route's result that is the whole body, and not the value of its key `data`."""


@dataclass(frozen=True)
class Upload:
    """A body that is read while it arrives. It ends before `length` if the client disconnects.

    Attributes:
        length: The announced number of bytes; None if the client has announced none.
    """

    content_type: str
    length: int | None
    stream: BinaryIO


@dataclass(frozen=True)
class Route:
    """An entry of the registry.

    Attributes:
        role: The lowest role that the caller must have on the cluster, a pool or a guest.
        public: It needs no token or ticket.
        fixed: The values of the parameters that are words of the path.
    """

    method: Method
    path: str
    function: Callable[..., Any]
    role: Role
    public: bool
    fixed: Mapping[str, str]

    @cached_property
    def parameters(self) -> type[Parameters]:
        """The class of its parameters."""
        found: type[Parameters] = next(iter(get_type_hints(self.function).values()))
        return found

    @cached_property
    def takes_upload(self) -> bool:
        """Whether the function reads the body itself."""
        return Upload in get_type_hints(self.function).values()

    @cached_property
    def runs_in_server(self) -> bool:
        """Whether the function runs in the server's event loop."""
        return inspect.iscoroutinefunction(self.function)


_registry: dict[tuple[str, str], Route] = {}


def route(
    method: Method, path: str, role: Role = Role.VIEWER, *, public: bool = False
) -> Callable[[FunctionT], FunctionT]:
    """Register a function as a route below /api2/json. The arguments are attributes of Route."""

    def register(function: FunctionT) -> FunctionT:
        for each, fixed in _expand_words(path):
            key = (method, re.sub(r"\{.*?\}", "{}", each))
            if key in _registry:
                raise ValueError(f"the route {method} {each} is registered twice")
            least = Role.ANYONE if public else role
            _registry[key] = Route(method, each, function, least, public, fixed)
        return function

    return register


def _expand_words(path: str) -> Iterator[tuple[str, dict[str, str]]]:
    choice = re.search(r"\{(\w+):([^{}]*\|[^{}]*)\}", path)
    if not choice:
        yield path, {}
        return
    for word in choice[2].split("|"):
        for each, fixed in _expand_words(path.replace(choice[0], word)):
            yield each, {choice[1]: word, **fixed}


def load_routes() -> list[Route]:
    """Import every module of routes, and return the routes in the order of their paths."""
    for path in sorted((*PACKAGE.rglob("routes.py"), *PACKAGE.rglob("*_routes.py"))):
        parts = path.relative_to(PACKAGE).with_suffix("").parts
        importlib.import_module(".".join(("agent.api", *parts)))
    return sorted(_registry.values(), key=lambda each: (each.path.split("/"), each.method))


class RouteTable:
    """Finds the route of a request. A word of a path takes precedence over a parameter."""

    def __init__(self, routes: Iterable[Route]) -> None:
        ordered = sorted(routes, key=lambda each: [_rank(x) for x in each.path.split("/")])
        self._patterns = [(each, _compile_path(each.path)) for each in ordered]

    def find(self, method: str, path: str) -> tuple[Route, dict[str, str]]:
        """Return the route and the values in its path. Raises ApiError."""
        # Some clients end a path with a slash, or double the slash after the base URL.
        normal = re.sub("//+", "/", path).removesuffix("/")
        for each, pattern in self._patterns:
            if each.method == method and (match := pattern.fullmatch(normal)):
                return each, {**each.fixed, **match.groupdict()}
        message = f"Method '{method} {normal.removeprefix(PREFIX)[:200]}' not implemented"
        raise ApiError(HTTPStatus.NOT_IMPLEMENTED, message)


def _rank(segment: str) -> int:
    return segment.startswith("{") + segment.endswith(":path}")


@cache
def _compile_path(path: str) -> re.Pattern[str]:
    def translate(segment: str) -> str:
        name = segment.strip("{}").removesuffix(":path")
        return (re.escape(segment), f"(?P<{name}>[^/]+)", f"(?P<{name}>.+)")[_rank(segment)]

    return re.compile(PREFIX + "/".join(map(translate, path.split("/"))))
