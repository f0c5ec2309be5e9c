"""The IP sets of the cluster and of guests, which are Slipway's address sets."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from http import HTTPStatus
from typing import Annotated, Any

from pydantic import AfterValidator, Field

from agent.api.errors import ApiError, invalid
from agent.api.firewall import places
from agent.api.firewall.places import Entry, Place, not_found_error, route_places
from agent.api.parameters import Flag
from agent.core.field_types import Name
from agent.network.firewall.model import AddressSet, Comment, FirewallConfig, Network

OWNERS: dict[type[Place], str] = {Place: places.CLUSTER, places.GuestPlace: places.GUEST}
SET, ADDRESS = "/ipset/{name}", "/ipset/{name}/{cidr:path}"
# In Proxmox VE, sets with these names filter traffic without any rule.
SPECIAL_NAMES = {
    "management": "use another name, and run: slipway firewall set --management @NAME",
    "blacklist": "use another name, and add rules that drop its addresses",
    "ipfilter-net": "run: slipway firewall guest GUEST --addresses ADDRESSES",
}


def _refuse_exclusion(nomatch: bool) -> bool:
    if nomatch:
        raise ValueError("a set cannot exclude addresses; add an earlier rule for them")
    return nomatch


class SetName(Place):
    """An IP set."""

    name: Name


class SaveParameters(SetName):
    """A new IP set, or a new comment."""

    comment: Comment = ""
    rename: Name | None = Field(None, description="The set's own name, to change its comment.")
    digest: str | None = None


class DeleteParameters(SetName):
    """An IP set to delete."""

    force: Flag = Field(False, description="Delete it even if it has addresses.")


class Address(SetName):
    """An address or network of an IP set."""

    cidr: Network


class RemoveParameters(Address):
    """An address to remove."""

    digest: str | None = None


class AddressParameters(RemoveParameters):
    """An address and its comment."""

    comment: Comment = ""
    nomatch: Annotated[Flag, AfterValidator(_refuse_exclusion)] = False


@route_places("GET", OWNERS, "/aliases")
def list_aliases(params: Place) -> list[object]:
    """List the aliases, of which there are none. Clients read them along with the IP sets."""
    params.locate()
    return []


@route_places("GET", OWNERS, "/ipset")
def list_sets(params: Place) -> list[dict[str, object]]:
    """List the IP sets."""
    owner, config = params.locate(), places.read_config()
    return [
        _describe({"name": name}, each.comment, _locate_set(owner, name).digest(config))
        for name, each in sorted(_list_sets(owner, config).items())
    ]


@route_places("POST", OWNERS, "/ipset")
def save_set(params: SaveParameters) -> None:
    """Create an IP set, or change its comment."""
    if params.rename not in (None, params.name):
        raise invalid("rename", "an IP set cannot be renamed")

    def edit(old: AddressSet | None, config: FirewallConfig) -> AddressSet:
        if params.rename:
            return _require(old, params.name).model_copy(update={"comment": params.comment})
        if hint := SPECIAL_NAMES.get(params.name.rstrip("0123456789")):
            raise invalid("name", f"a set of this name would not filter anything; {hint}")
        if old or params.name in config.address_set:
            raise _conflict_error(f"IPSet '{params.name}' already exists")
        return AddressSet(comment=params.comment)

    _change_set(params, edit, params.digest)


@route_places("DELETE", OWNERS, SET)
def delete_set(params: DeleteParameters) -> None:
    """Delete an IP set that no rule uses."""

    def edit(old: AddressSet | None, _config: FirewallConfig) -> None:
        if _require(old, params.name).addresses and not params.force:
            raise _conflict_error(f"IPSet '{params.name}' is not empty")

    _change_set(params, edit)


@route_places("GET", OWNERS, SET)
def list_addresses(params: SetName) -> list[dict[str, object]]:
    """List the addresses of an IP set."""
    owner, config = params.locate(), places.read_config()
    found = _require(_list_sets(owner, config).get(params.name), params.name)
    digest = _locate_set(owner, params.name).digest(config)
    return [_describe({"cidr": x}, found.comments.get(x, ""), digest) for x in found.addresses]


@route_places("GET", OWNERS, ADDRESS)
def read_address(params: Address) -> dict[str, object]:
    """Return an address of an IP set."""
    if found := [each for each in list_addresses(params) if each["cidr"] == params.cidr]:
        return found[0]
    raise not_found_error(f"no such address '{params.cidr}'")


@route_places("POST", OWNERS, SET)
def add_address(params: AddressParameters) -> None:
    """Add an address to an IP set."""
    _change_address(params, params.comment, is_new=True)


@route_places("PUT", OWNERS, ADDRESS)
def change_address(params: AddressParameters) -> None:
    """Change the comment of an address."""
    _change_address(params, params.comment)


@route_places("DELETE", OWNERS, ADDRESS)
def remove_address(params: RemoveParameters) -> None:
    """Remove an address from an IP set."""
    _change_address(params, None)


def _change_address(params: RemoveParameters, comment: str | None, *, is_new: bool = False) -> None:
    """Without a comment, the address is removed."""

    def edit(old: AddressSet | None, _config: FirewallConfig) -> AddressSet:
        found = _require(old, params.name)
        if is_new and params.cidr in found.addresses:
            raise _conflict_error(f"address '{params.cidr}' already exists")
        if not is_new and params.cidr not in found.addresses:
            raise not_found_error(f"no such address '{params.cidr}'")
        texts = {x: found.comments.get(x, "") for x in found.addresses} | {params.cidr: comment}
        addresses = tuple(cidr for cidr, text in texts.items() if text is not None)
        comments = {cidr: text for cidr, text in texts.items() if text}
        return found.model_copy(update={"addresses": addresses, "comments": comments})

    _change_set(params, edit, params.digest)


def _change_set(
    params: SetName,
    change: Callable[[AddressSet | None, FirewallConfig], AddressSet | None],
    digest: str | None = None,
) -> None:
    owner = params.locate()

    def edit(config: FirewallConfig) -> dict[str, Any] | None:
        sets = _list_sets(owner, config)
        new = change(sets.get(params.name), config)
        if owner.level == "cluster":
            return new.model_dump(mode="json") if new else None
        kept = {**sets, params.name: new}
        return {"address_set": {name: x.model_dump(mode="json") for name, x in kept.items() if x}}

    places.change_entry(_locate_set(owner, params.name), edit, digest)


def _locate_set(owner: Entry, name: str) -> Entry:
    """A guest's sets are a part of its own entry."""
    return Entry("address_set", name) if owner.level == "cluster" else owner


def _list_sets(owner: Entry, config: FirewallConfig) -> Mapping[str, AddressSet]:
    found = owner.find(config)
    return dict(found.address_set) if found else {}


def _require(found: AddressSet | None, name: str) -> AddressSet:
    if found is None:
        raise not_found_error(f"no such IPSet '{name}'")
    return found


def _conflict_error(message: str) -> ApiError:
    return ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)


def _describe(values: Mapping[str, str], comment: str, digest: str) -> dict[str, object]:
    return {**values, **({"comment": comment} if comment else {}), "digest": digest}
