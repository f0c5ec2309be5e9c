"""The places that have a firewall, and the reading and changing of their entries."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from functools import wraps
from http import HTTPStatus
from typing import Any, get_type_hints

from pydantic import ValidationError, create_model

from agent.api.errors import ApiError, invalid
from agent.api.guests import GUEST_KINDS, GuestType, find_guest
from agent.api.parameters import NodeName, Parameters, Vmid
from agent.api.routing import FunctionT, Method, route
from agent.configuration.store import list_member_names
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import Name
from agent.core.operation import Request
from agent.network.firewall import operations
from agent.network.firewall.model import FirewallConfig
from agent.network.firewall.plan import Level, digest_entry
from agent.runtime.dispatch.router import call

# Terraform changes up to ten resources at once.
ATTEMPTS = 12


@dataclass(frozen=True)
class Entry:
    """Names a part of the firewall's settings."""

    level: Level
    name: str = ""

    def find(self, config: FirewallConfig) -> Any:
        """Return its settings, or None if it has none."""
        return config if self.level == "cluster" else getattr(config, self.level).get(self.name)

    def digest(self, config: FirewallConfig) -> str:
        """Identify the state of its settings."""
        return digest_entry(config, self.level, self.name)


class Place(Parameters):
    """The cluster."""

    def locate(self) -> Entry:
        """Return the place's entry. Raises ApiError if the node or guest does not exist."""
        return Entry("cluster")


class NodePlace(Place):
    """A node."""

    node: NodeName

    def locate(self) -> Entry:
        if self.node not in list_member_names():
            raise not_found_error(f"node '{self.node}' does not exist")
        return Entry("node", self.node)


class GuestPlace(Place):
    """A guest."""

    node: NodeName
    guest_type: GuestType
    vmid: Vmid

    def locate(self) -> Entry:
        return Entry("guest", find_guest(self.vmid, GUEST_KINDS[self.guest_type], self.node).name)


class GroupPlace(Place):
    """A security group."""

    group: Name

    def locate(self) -> Entry:
        return Entry("group", self.group)


CLUSTER, NODE = "/cluster/firewall", "/nodes/{node}/firewall"
GUEST = "/nodes/{node}/{guest_type:qemu|lxc}/{vmid}/firewall"


def route_places(
    method: Method, paths: Mapping[type[Place], str], suffix: str = ""
) -> Callable[[FunctionT], FunctionT]:
    """Register a function for several places. Each route adds its place's parameters."""
    role = Role.VIEWER if method == "GET" else Role.ADMINISTRATOR

    def register(function: FunctionT) -> FunctionT:
        own = get_type_hints(function)["params"]
        for place, path in paths.items():
            bases: Any = (place,) if own is Place else (own,) if place is Place else (place, own)
            copy = wraps(function)(lambda params: function(params))
            parameters = create_model(place.__name__ + own.__name__, __base__=bases)
            copy.__annotations__ = {"params": parameters}
            route(method, path + suffix, role)(copy)
        return function

    return register


def read_config() -> FirewallConfig:
    """Return the firewall's settings."""
    return call(operations.read_firewall, Request()).settings


def change_entry(
    entry: Entry, edit: Callable[[FirewallConfig], dict[str, Any] | None], digest: str | None = None
) -> None:
    """Give an entry the values that `edit` returns, or remove it.

    `digest` is the client's. Without one, the edit is repeated if another change comes first.
    """
    for remaining in reversed(range(ATTEMPTS)):
        config = read_config()
        if digest and digest != entry.digest(config):
            # Ansible matches both phrases.
            raise ApiError(
                HTTPStatus.INTERNAL_SERVER_ERROR,
                "detected modified configuration: the digest is stale (file changed by other user)",
            )
        values = edit(config)
        if values is not None and entry.level == "guest" and entry.find(config) is None:
            # Clients expect that only the option `enable` makes a guest's rules take effect.
            values = {"enabled": False, **values}
        request = operations.ReplaceRequest(
            level=entry.level, name=entry.name, values=values, digest=entry.digest(config)
        )
        try:
            call(operations.replace_firewall_entry, request)
            return
        except SlipwayError as error:
            if error.code != ErrorCode.CONFLICT or not remaining:
                raise


def not_found_error(message: str) -> ApiError:
    """Return the error for something that does not exist."""
    return ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)


@contextmanager
def naming_parameter(names: Mapping[str, str], default: str) -> Iterator[None]:
    """Report a model's invalid field as the parameter that `names` has for it."""
    try:
        yield
    except ValidationError as error:
        first = error.errors()[0]
        field = str(first["loc"][0]).replace("-", "_") if first["loc"] else ""
        reason = first["msg"].removeprefix("Value error, ")
        raise invalid(names.get(field, default), reason) from None
