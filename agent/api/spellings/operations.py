"""Reads and writes the spellings, in the CIB or in a standalone node's own store."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Annotated, Literal

from pydantic import Field, TypeAdapter

from agent.access.scopes import GuestScope
from agent.cluster import local_daemons
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.registry import API_SPELLINGS
from agent.core.caller import Role
from agent.core.operation import Request, operation
from agent.core.request_fields import Open
from agent.guests.model import GuestName
from agent.ownership.keys import GuestKind, make_guest_key

STORE = LocalRecordStore(Path("/var/lib/slipway/api-spellings"))
MAX_TEXT_CHARACTERS = 1024

Text = Annotated[str, Field(max_length=MAX_TEXT_CHARACTERS)]
Texts = Annotated[dict[str, Text], Field(max_length=32)]
Named = Literal["storage", "backup-job", "ha-group", "interface", "mapping"]
Subject = Literal[Named, "ha-guest"]
RECORDS = API_SPELLINGS.with_codec(TypeAdapter(dict[str, str]).validate_json, json.dumps)


class ReadRequest(Request):
    """The kind of thing whose spellings are wanted."""

    subject: Subject


class WriteRequest(Request):
    """All texts of a storage, backup job, HA group or interface; none deletes its record."""

    subject: Named
    name: str = Field(pattern=r"^[a-z0-9][a-z0-9_-]{0,40}$")
    texts: Texts


class WriteGuestRequest(Request):
    """All texts of an HA-managed guest; none deletes its record."""

    kind: Open[GuestKind]
    name: Open[GuestName]
    texts: Open[Texts]


@operation("api.spellings", role=Role.VIEWER, changes=False)
def read_spellings(request: ReadRequest, cluster: ClusterSnapshot) -> dict[str, dict[str, str]]:
    """Return the texts by name, or by a guest's key."""
    records, prefix = RECORDS.read_all(_open_store(cluster).texts()), f"{request.subject}."
    return {key.removeprefix(prefix): x for key, x in records.items() if key.startswith(prefix)}


@operation("api.spellings.set", role=Role.ADMINISTRATOR, changes=True)
def write_spellings(request: WriteRequest, cluster: ClusterSnapshot) -> None:
    """Replace the texts of a storage, backup job, HA group or interface."""
    _write(f"{request.subject}.{request.name}", request.texts, cluster)


@operation("api.spellings.guest", role=Role.ADMINISTRATOR, changes=True, scope=GuestScope(None))
def write_guest_spellings(request: WriteGuestRequest, cluster: ClusterSnapshot) -> None:
    """Replace the texts of an HA-managed guest."""
    _write(f"ha-guest.{make_guest_key(request.kind, request.name)}", request.texts, cluster)


def _write(key: str, texts: dict[str, str], cluster: ClusterSnapshot) -> None:
    store, record = _open_store(cluster), RECORDS[key]
    if not texts:
        record.delete_if_unchanged(store, store.texts())
    elif record.read(store.texts()) != texts:
        record.write(store, texts)


def _open_store(cluster: ClusterSnapshot) -> RecordStore:
    return cluster if local_daemons.is_cluster_configured() else STORE
