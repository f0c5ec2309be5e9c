"""The storages of the cluster: listing, adding, changing and removing them."""

from __future__ import annotations

import re
from collections.abc import Mapping, Sequence
from http import HTTPStatus

from pydantic import Field, SecretStr

from agent.api.errors import ApiError, invalid
from agent.api.guest_config import compute_digest
from agent.api.parameters import Flag, Parameters, Words
from agent.api.routing import route
from agent.api.spellings.texts import check_deletable, merge_texts, write_texts
from agent.api.storages import settings
from agent.api.storages.catalogue import (
    DISKS,
    ListedStorage,
    StorageId,
    describe_kind,
    find_storage,
    list_storages,
)
from agent.core.caller import Role
from agent.core.field_types import Name
from agent.runtime.dispatch.router import call
from agent.storage.management import operations
from agent.storage.model import needs_secret

# The only value that each of these options can have.
FIXED = {
    "disable": False,
    "saferemove": False,
    "krbd": False,
    "snapshot-as-volume-chain": False,
    "create-base-path": True,
    "create-subdirs": True,
    "is_mountpoint": False,
    "sparse": True,
}


class ListParameters(Parameters):
    """The only type to list."""

    type: str | None = None


class IdParameters(Parameters):
    """A storage."""

    storage: StorageId


class CommonParameters(Parameters):
    """The options of all types, and those whose value is fixed."""

    content: Words = Field((), description="By default, all contents that the type can hold.")
    nodes: Words | None = Field(None, description="The nodes that have it; by default, all.")
    shared: Flag | None = Field(None, description="It follows from the type.")
    password: SecretStr | None = Field(None, description="The password of an SMB account.")
    keyring: SecretStr | None = Field(None, description="A Ceph client's keyring, or its key.")
    disable: Flag | None = None
    saferemove: Flag | None = None
    krbd: Flag | None = None
    sparse: Flag | None = None
    is_mountpoint: Flag | None = None
    snapshot_as_volume_chain: Flag | None = Field(None, alias="snapshot-as-volume-chain")
    create_base_path: Flag | None = Field(None, alias="create-base-path")
    create_subdirs: Flag | None = Field(None, alias="create-subdirs")


class CreateParameters(CommonParameters):
    """A new storage."""

    storage: Name
    type: str = Field(description=f"One of {', '.join(settings.OPTIONS)}.")
    path: str | None = None
    server: str | None = None
    export: str | None = None
    options: str | None = Field(None, description="The NFS version, as in vers=4.2.")
    share: str | None = None
    username: str | None = None
    domain: str | None = None
    vgname: str | None = None
    thinpool: str | None = None
    pool: str | None = None
    portal: str | None = None
    target: str | None = None
    monhost: str | None = None


class UpdateParameters(CommonParameters, IdParameters):
    """New options of a storage. Its location cannot change."""

    delete: Words = ()
    digest: str | None = None


@route("GET", "/storage")
def list_cluster_storages(params: ListParameters) -> list[dict[str, object]]:
    """List the storages."""
    return [_describe(each) for each in list_storages() if params.type in (None, each.type)]


@route("GET", "/storage/{storage}")
def read_storage(params: IdParameters) -> dict[str, object]:
    """Return a storage's options."""
    return _describe(find_storage(params.storage))


@route("POST", "/storage", Role.ADMINISTRATOR)
def add_storage(params: CreateParameters) -> dict[str, object]:
    """Add a storage."""
    common = {"storage", "type", *CommonParameters.model_fields}
    options = params.model_dump(exclude=common, exclude_none=True)
    storage = settings.parse_options(params.type, options)
    _check_common(params, params.storage, storage.kind)
    if any(each.id == params.storage for each in list_storages()):
        message = f"storage '{params.storage}' already exists"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
    secret = _select_secret(params, storage.kind, is_needed=needs_secret(storage))
    if secret is None and needs_secret(storage):
        raise invalid("keyring" if storage.kind == "rbd" else "password", "it is required")
    request = operations.AddStorageRequest(
        name=params.storage,
        storage=storage,
        secret=secret or "",
        nodes=params.nodes or (),
        disks=not params.content or not set(params.content).isdisjoint(DISKS),
    )
    call(operations.register_storage, request)
    _record(params.storage, {}, params)
    return {"storage": params.storage, "type": params.type}


@route("PUT", "/storage/{storage}", Role.ADMINISTRATOR)
def change_storage(params: UpdateParameters) -> dict[str, object]:
    """Change a storage's contents, nodes or password."""
    found = find_storage(params.storage)
    storage = found.settings.storage
    if (
        found.id != found.name
        or found.is_repository
        or not re.fullmatch(r"[a-z][a-z0-9_-]*", found.name)
    ):
        raise invalid("storage", "this storage cannot be changed")
    if params.digest not in (None, _describe(found)["digest"]):
        message = "the storage has changed since it was read; the digest does not match"
        raise ApiError(HTTPStatus.INTERNAL_SERVER_ERROR, message)
    check_deletable(params.delete, "content", "nodes", *FIXED)
    _check_common(params, found.name, found.settings.kind)
    is_needed = storage is not None and needs_secret(storage)
    secret = _select_secret(params, found.settings.kind, is_needed=is_needed)
    nodes = () if "nodes" in params.delete else params.nodes
    if secret is not None or (nodes is not None and set(nodes) != set(found.settings.nodes)):
        request = operations.SetStorageRequest(name=found.name, nodes=nodes, secret=secret)
        call(operations.change_storage, request)
    _record(found.name, found.written, params, params.delete)
    return {"storage": found.id, "type": found.type}


@route("DELETE", "/storage/{storage}", Role.ADMINISTRATOR)
def remove_storage(params: IdParameters) -> None:
    """Remove a storage from all nodes. Its data is kept."""
    found = find_storage(params.storage)
    if found.settings.storage is None:
        raise invalid("storage", "only a storage that was added can be removed")
    request = operations.RemoveStorageRequest(name=found.name, all_nodes=True)
    call(operations.unregister_storage, request)
    write_texts("storage", found.name, {})


def _check_common(params: CommonParameters, name: str, kind: str) -> None:
    _, content, shared = describe_kind(name, kind)
    if unknown := [each for each in params.content if each not in content]:
        reason = f"this storage can hold only {', '.join(content)}, not {unknown[0][:32]}"
        raise invalid("content", reason)
    given = params.model_dump(by_alias=True)
    for option, value in {**FIXED, "shared": shared}.items():
        if given[option] not in (None, value):
            raise invalid(option, f"only {int(value)} is supported for this storage")


def _select_secret(params: CommonParameters, kind: str, *, is_needed: bool) -> str | None:
    given = {"password": params.password, "keyring": params.keyring}
    secret = given.pop("keyring" if kind == "rbd" else "password") if is_needed else None
    if unused := [name for name, value in given.items() if value]:
        raise invalid(unused[0], "this storage has no account that uses it")
    if not secret:
        return None
    text = secret.get_secret_value()
    key = re.search(r"^\s*key\s*=\s*(\S+)", text, re.MULTILINE) if kind == "rbd" else None
    return key[1] if key else text


def _record(
    name: str, old: Mapping[str, str], params: CommonParameters, deleted: Sequence[str] = ()
) -> None:
    given = {key: x for key, x in params.model_dump(by_alias=True).items() if key in FIXED}
    given["content"] = ",".join(dict.fromkeys(params.content)) or None
    if (texts := merge_texts(old, given, deleted)) != old:
        write_texts("storage", name, texts)


def _describe(found: ListedStorage) -> dict[str, object]:
    storage = found.settings.storage
    values: dict[str, object] = {
        "storage": found.id,
        "type": found.type,
        "content": ",".join(found.content),
        "shared": int(found.shared),
        "disable": 0,
        **{option: int(value) for option, value in FIXED.items() if option in found.written},
    }
    if "is_mountpoint" in values:
        # This option may also be a path, so clients compare it as text.
        values["is_mountpoint"] = "no"
    if found.settings.nodes:
        values["nodes"] = ",".join(found.settings.nodes)
    if storage:
        values |= settings.format_options(storage)
    elif option := {"dir": "path", "zfspool": "pool", "lvm": "vgname"}.get(found.type):
        values[option] = found.settings.location
    return values | {"digest": compute_digest(values)}
