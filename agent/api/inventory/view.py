"""The inventory as the server keeps it: encoded once, and selected once for each kind of caller."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Iterator
from dataclasses import dataclass, field
from http import HTTPStatus

from pydantic_core import to_json

from agent.access.rights import Rights, read_rights
from agent.api.errors import ApiError
from agent.api.guests import GUEST_KINDS, GuestType
from agent.api.inventory import READER, rows
from agent.api.inventory.cache import Cache
from agent.api.workers import run_in_worker
from agent.core.caller import Role, acting_as, current_caller
from agent.core.operation import Request
from agent.monitoring.inventory.model import Inventory, NodeEntry
from agent.monitoring.inventory.operations import read_inventory
from agent.runtime.dispatch.router import call


@dataclass(frozen=True)
class EncodedGuest:
    """A guest's JSON objects for the cluster's list and for its node's."""

    key: str
    node: str
    resource: bytes
    listed: bytes


@dataclass(frozen=True)
class View:
    """The answers of one collection. `inventory` lacks the guests, which are None if unknown."""

    inventory: Inventory
    guests: tuple[EncodedGuest, ...] | None
    _lists: dict[Hashable, bytes] = field(default_factory=dict)

    def find_node(self, name: str) -> NodeEntry:
        """Return a member. Raises ApiError."""
        for node in self.inventory.nodes:
            if node.name == name:
                return node
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"node {name} does not exist")

    def list_resources(self, kind: str | None) -> bytes:
        """Return the caller's resources of one kind, or of all. Raises ApiError."""

        def select(rights: Rights) -> Iterator[bytes]:
            sees_nodes = current_caller().role >= Role.VIEWER
            for guest in self._select_guests(rights) if kind in (None, "vm") else ():
                if pool := rights.pool_of(guest.key):
                    yield b'%b,"pool":%b}' % (guest.resource[:-1], to_json(pool))
                else:
                    yield guest.resource
            for node in self.inventory.nodes if kind in (None, "node") else ():
                yield to_json(rows.format_node(node, with_usage=sees_nodes))
            for node in self.inventory.nodes if kind in (None, "storage") and sees_nodes else ():
                for storage in node.usage.storages if node.usage else ():
                    yield to_json(rows.format_storage(node.name, storage))

        return self._join(kind, select)

    def list_node_guests(self, node: str, kind: GuestType) -> bytes:
        """Return the caller's guests of one kind on a node. Raises ApiError."""
        self.find_node(node)

        def select(rights: Rights) -> Iterator[bytes]:
            for guest in self._select_guests(rights):
                if guest.node == node and guest.key.startswith(f"{GUEST_KINDS[kind]}-"):
                    yield guest.listed

        return self._join((node, kind), select)

    def _select_guests(self, rights: Rights) -> list[EncodedGuest]:
        # An empty list would tell clients that their guests have been deleted.
        if self.guests is None:
            message = (
                f"the guests are unknown, because Pacemaker does not run on {self.inventory.node}"
            )
            raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
        caller = current_caller()
        return [x for x in self.guests if rights.role_for_guest(caller, x.key) >= Role.VIEWER]

    def _join(self, subject: Hashable, select: Callable[[Rights], Iterable[bytes]]) -> bytes:
        rights, caller = read_rights(), current_caller()
        key = (subject, rights, None if caller.role >= Role.VIEWER else caller)
        if key not in self._lists:
            self._lists[key] = b"[%b]" % b",".join(select(rights))
        return self._lists[key]


def encode_inventory(inventory: Inventory) -> View:
    """Do the work that grows with the number of guests, so that the server need not. Pure."""
    hosts = {node.name: node.usage.host for node in inventory.nodes if node.usage}
    guests = tuple(
        EncodedGuest(
            entry.guest.key,
            entry.guest.node,
            to_json(rows.format_guest_resource(entry, hosts.get(entry.guest.node))),
            to_json(rows.format_guest(entry, hosts.get(entry.guest.node))),
        )
        for entry in inventory.guests or ()
    )
    nothing: dict[str, object] = {"active": {}, "disk_bytes": {}}
    nodes = tuple(
        node.model_copy(update={"usage": node.usage and node.usage.model_copy(update=nothing)})
        for node in inventory.nodes
    )
    rest = inventory.model_copy(update={"guests": None, "nodes": nodes})
    return View(rest, None if inventory.guests is None else guests)


async def _collect() -> View:
    with acting_as(READER):
        return await run_in_worker(lambda: encode_inventory(call(read_inventory, Request())))


CACHE = Cache(_collect)
