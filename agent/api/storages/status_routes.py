"""The storages of a node, and their space."""

from __future__ import annotations

from http import HTTPStatus

from pydantic import Field

from agent.api.errors import ApiError
from agent.api.inventory import call_as_reader
from agent.api.parameters import Flag, NodeName, NodeParameters, Words
from agent.api.routing import route
from agent.api.storages.catalogue import (
    ListedStorage,
    StorageId,
    StorageParameters,
    find_storage,
    list_storages,
)
from agent.core.operation import Request
from agent.monitoring.inventory.model import Capacity, StorageSummary
from agent.monitoring.inventory.node.operations import read_node_usage


class ListParameters(NodeParameters):
    """The conditions that a listed storage meets."""

    storage: StorageId | None = None
    content: Words = Field((), description="It can hold one of these contents.")
    enabled: Flag = Field(False, description="Every storage is enabled.")
    target: NodeName | None = Field(None, description="It is shared with this node.")


@route("GET", "/nodes/{node}/storage")
def list_node_storages(params: ListParameters) -> list[dict[str, object]]:
    """List a node's storages with their space."""
    storages = [
        each
        for each in list_storages(params.node)
        if params.storage in (None, each.id)
        if not params.content or set(params.content) & set(each.content)
        if params.target in (None, params.node) or each.is_shared_with(params.target or "")
    ]
    usage = _read_usage(params.node)
    return [{"storage": x.id, **_describe(x, usage.get(x.name))} for x in storages]


@route("GET", "/nodes/{node}/storage/{storage}/status")
def read_storage_status(params: StorageParameters) -> dict[str, object]:
    """Return a storage's state and space."""
    try:
        storage = find_storage(params.storage, params.node)
    except ApiError:
        # Kubernetes' CSI plugin matches these words.
        errors = {"storage": "No such storage."}
        raise ApiError(HTTPStatus.BAD_REQUEST, "Parameter verification failed.", errors) from None
    return _describe(storage, _read_usage(params.node).get(storage.name))


def _read_usage(node: str) -> dict[str, StorageSummary]:
    """This reading does not wait for a storage server that is down."""
    return {each.name: each for each in call_as_reader(read_node_usage, Request(), node).storages}


def _describe(storage: ListedStorage, usage: StorageSummary | None) -> dict[str, object]:
    space = (usage and usage.space) or Capacity()
    return {
        "type": storage.type,
        "content": ",".join(storage.content),
        "shared": int(storage.shared),
        "active": int(usage.active if usage else storage.is_repository),
        "enabled": 1,
        "total": space.total,
        "used": space.used,
        "avail": space.total - space.used,
        "used_fraction": space.used / space.total if space.total else 0,
    }
