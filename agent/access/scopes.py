"""The scopes with which operations declare which guests a request concerns.

An admitted operation runs as if the caller had the role on the whole cluster, so the operations
that it calls in turn need no scope of their own.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, replace
from typing import Any, TypeVar

from agent.access.fields import check_fields
from agent.access.references import read_definition
from agent.access.rights import Rights, read_rights
from agent.core.caller import Caller, Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.scope import Scope
from agent.guest_model.container import ContainerConfig
from agent.node.hypervisor import AMBIGUOUS_VM_NAME
from agent.ownership.keys import SUFFIXES, GuestKind, make_guest_key, parse_guest_key

ResultT = TypeVar("ResultT")


@dataclass(frozen=True)
class GuestScope(Scope):
    """A request that concerns one existing guest.

    Attributes:
        kind: None if the request's field `kind`, or else the name alone, identifies the guest.
        field: The request's field that has the guest's name.
        renamed: The request's field that has the guest's new name, if any.
    """

    kind: GuestKind | None
    field: str = "name"
    renamed: str = ""

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Require the role on the guest."""
        kind, name = self.kind or getattr(request, "kind", None), getattr(request, self.field)
        own = _require_role(read_rights(), caller, kind, name, role)
        if role >= Role.ADMINISTRATOR and kind == "container":
            _check_unprivileged(name)
        if self.renamed:
            _check_name(kind, getattr(request, self.renamed))
        check_fields(request)
        return _delegate(caller, own)


class GuestsScope(Scope):
    """A request that concerns the existing guests in its field `guests`."""

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Require the role on each guest."""
        check_fields(request)
        rights = read_rights()
        for name in request.guests:
            _require_role(rights, caller, None, name, role)
        return _delegate(caller, role)


@dataclass(frozen=True)
class CreationScope(Scope):
    """A request that creates a guest in the pool that its field `pool` names.

    Attributes:
        field: The request's field that has the new guest's name.
        source: The request's field that names the original of a clone. The operation must also call
            agent.access.node_access.check_clone_source.
    """

    kind: GuestKind
    field: str = "name"
    source: str = ""

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Require the role on the pool, and at least the role operator on the original."""
        rights = read_rights()
        if not request.pool or rights.role_for_pool(caller, request.pool) < role:
            own = [x for x in rights.config.pools if rights.role_for_pool(caller, x) >= role]
            where = f"in the pool {request.pool}" if request.pool else "outside a pool"
            raise SlipwayError(
                f"{caller.name} may not create a guest {where}",
                hint=f"Name one of your pools: {', '.join(own) or 'you have none'}.",
                code=ErrorCode.FORBIDDEN,
            )
        if self.source:
            original = getattr(request, self.source)
            _require_role(rights, caller, self.kind, original, Role.OPERATOR)
            if self.kind == "container":
                _check_unprivileged(original)
        _check_name(self.kind, getattr(request, self.field))
        check_fields(request)
        return _delegate(caller, role)


@dataclass(frozen=True)
class Visibility:
    """What a limited caller may see."""

    rights: Rights
    caller: Caller

    def has_key(self, key: str) -> bool:
        """Return whether the caller may see the guest with this key."""
        return self.rights.role_for_guest(self.caller, key) >= Role.VIEWER

    def has_guest(self, name: str, kind: str = "") -> bool:
        """Return whether the caller may see a guest. `kind` may have its JSON form."""
        kinds = [x for x in SUFFIXES if kind.replace("machine", "vm") in ("", x)]
        return any(self.has_key(make_guest_key(each, name)) for each in kinds)


@dataclass(frozen=True)
class ListScope(Scope):
    """A query that everyone with a grant may run. `keep` removes others' guests from its result."""

    keep: Callable[[Any, Visibility], Any] | None = None

    def admit(self, role: Role, request: Any, caller: Caller) -> Caller:
        """Let the query read everything."""
        check_fields(request)
        return _delegate(caller, max(role, Role.VIEWER))

    def select(self, result: ResultT, caller: Caller) -> ResultT:
        """Keep only the caller's guests."""
        return self.keep(result, Visibility(read_rights(), caller)) if self.keep else result


VM, CONTAINER = GuestScope("vm"), GuestScope("container")
# For a query whose result names no guests, such as the list of images.
SHARED = ListScope()


def keep_guests(result: Any, visible: Visibility) -> Any:
    """Filter a model's field `guests`, whose items have a name and a kind."""
    guests = tuple(each for each in result.guests if visible.has_guest(each.name, each.kind))
    return result.model_copy(update={"guests": guests})


def _delegate(caller: Caller, role: Role) -> Caller:
    return replace(caller, role=max(caller.role, role), is_delegated=True)


def _require_role(
    rights: Rights, caller: Caller, kind: GuestKind | None, name: str, needed: Role
) -> Role:
    """Return the caller's role on a guest. The error does not reveal whether the guest exists."""
    keys = [make_guest_key(each, name) for each in SUFFIXES if kind in (None, each)]
    roles = {key: rights.role_for_guest(caller, key) for key in keys}
    meant = [key for key in keys if roles[key] >= needed]
    if meant:
        # If a VM and a container have the name, the operation may choose either.
        meant += [key for key in keys if key not in meant and read_definition(key) is not None]
    role = min((roles[key] for key in meant), default=Role.ANYONE)
    if role < needed:
        raise SlipwayError(
            f"{caller.name} lacks the role {needed.name.lower()} on the guest {name}",
            hint="To see your permissions, run: slipway acl show",
            code=ErrorCode.FORBIDDEN,
        )
    for key in meant:
        _check_name(*parse_guest_key(key))
    return role


def _check_name(kind: GuestKind | None, name: str) -> None:
    if kind == "vm" and AMBIGUOUS_VM_NAME.fullmatch(name):
        raise SlipwayError(
            f"the VM name {name} needs the role on the whole cluster, because libvirt can take a "
            "number or a UUID for another VM",
            hint=f"Use a name such as vm-{name}.",
            code=ErrorCode.FORBIDDEN,
        )


def _check_unprivileged(name: str) -> None:
    text = read_definition(make_guest_key("container", name))
    if text is not None and ContainerConfig(text).is_privileged:
        raise SlipwayError(
            f"the container {name} is privileged, so only an administrator of the whole cluster "
            "may change, enter or clone it",
            code=ErrorCode.FORBIDDEN,
        )
