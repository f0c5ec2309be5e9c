"""The routes for pools. A pool's ID may be in the path, or in the parameter `poolid`."""

from __future__ import annotations

from http import HTTPStatus
from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field
from pydantic_core import from_json

from agent.access import operations
from agent.access.model import Comment, PoolName
from agent.access.operations import PoolRow
from agent.access.references import format_reference
from agent.api.errors import ApiError, invalid
from agent.api.guests import find_guest, list_guests
from agent.api.inventory.view import CACHE
from agent.api.parameters import Flag, Parameters, Vmid, Words, split_words
from agent.api.routing import route
from agent.api.workers import run_in_worker
from agent.core.caller import Role, current_caller
from agent.core.operation import Request
from agent.runtime.dispatch.router import call

PoolId = Annotated[PoolName, Field(description="The pool's name. Pools cannot be nested.")]
MemberType = Annotated[
    Literal["qemu", "lxc", "storage"] | None, Field(description="Only members of this type.")
]


class ListParameters(Parameters):
    """Selects all pools, or one with its members."""

    poolid: PoolId | None = None
    type: MemberType = None


class PoolParameters(Parameters):
    """Names a pool."""

    poolid: PoolId


class ReadParameters(PoolParameters):
    """Selects members of a pool."""

    type: MemberType = None


class CreateParameters(PoolParameters):
    """A new pool."""

    comment: Comment = Field("", description="One line that describes the pool.")


class ChangeParameters(PoolParameters):
    """A pool's new comment, and guests to add or to remove."""

    comment: Comment | None = Field(None, description="One line that describes the pool.")
    vms: Annotated[tuple[Vmid, ...], BeforeValidator(split_words)] = Field(
        (), description="The guests to add or to remove."
    )
    storage: Words = Field((), description="Must be empty, because pools contain only guests.")
    delete: Flag = Field(False, description="Remove the guests instead of adding them.")
    allow_move: Flag = Field(
        False, alias="allow-move", description="Remove added guests from their other pools."
    )


@route("GET", "/pools")
async def list_pools(params: ListParameters) -> list[dict[str, Any]]:
    """List the pools that the caller may see. With `poolid`, list that pool with its members."""
    if params.poolid:
        return [await read_pool(ReadParameters(poolid=params.poolid, type=params.type))]
    if params.type:
        raise invalid("type", "it needs poolid")
    pools = await run_in_worker(lambda: call(operations.list_pools, Request()))
    return [_describe(pool) for pool in pools]


@route("GET", "/pools/{poolid}")
async def read_pool(params: ReadParameters) -> dict[str, Any]:
    """Return a pool with its members, which have the same fields as in `/cluster/resources`."""
    pool = await run_in_worker(lambda: _find_pool(params.poolid))
    guests = from_json((await CACHE.read()).list_resources("vm")) if pool.guests else ()
    members = [x for x in guests if x.get("pool") == pool.name and params.type in (None, x["type"])]
    return {**_describe(pool), "members": members}


@route("POST", "/pools", Role.ADMINISTRATOR)
def create_pool(params: CreateParameters) -> None:
    """Create an empty pool."""
    request = operations.CreatePoolRequest(name=params.poolid, comment=params.comment)
    call(operations.create_pool, request)


@route("PUT", "/pools", Role.ADMINISTRATOR)
@route("PUT", "/pools/{poolid}", Role.ADMINISTRATOR)
def change_pool(params: ChangeParameters) -> None:
    """Change a pool's comment, and add or remove guests."""
    if params.storage:
        raise invalid("storage", "a pool contains only guests, and its users can use every storage")
    _find_pool(params.poolid)
    known = {guest.vmid: guest for guest in (list_guests() if params.vms else ())}
    guests = [format_reference((known.get(x) or find_guest(x)).key) for x in params.vms]
    request = operations.SetPoolRequest(
        name=params.poolid,
        comment=params.comment,
        add=() if params.delete else guests,
        remove=guests if params.delete else (),
        move=params.allow_move,
    )
    call(operations.change_pool, request)


@route("DELETE", "/pools", Role.ADMINISTRATOR)
@route("DELETE", "/pools/{poolid}", Role.ADMINISTRATOR)
def delete_pool(params: PoolParameters) -> None:
    """Delete an empty pool, and the grants on it."""
    # Clients match the beginning of both errors.
    prefix = "delete pool failed: "
    if _find_pool(params.poolid, prefix).guests and current_caller().role >= Role.ADMINISTRATOR:
        message = f"{prefix}pool '{params.poolid}' is not empty"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
    call(operations.delete_pool, operations.PoolRequest(name=params.poolid))


def _find_pool(name: str, prefix: str = "") -> PoolRow:
    for pool in call(operations.list_pools, Request()):
        if pool.name == name:
            return pool
    if (caller := current_caller()).is_limited:
        message = f"Permission check failed: {caller.name} has no role on the pool {name}"
        raise ApiError(HTTPStatus.FORBIDDEN, message)
    raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, f"{prefix}pool '{name}' does not exist")


def _describe(pool: PoolRow) -> dict[str, Any]:
    return {"poolid": pool.name, **({"comment": pool.comment} if pool.comment else {})}
