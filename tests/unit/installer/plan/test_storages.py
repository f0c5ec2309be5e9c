"""[[storage]] of an answer: what the installer leaves for the agent."""

from __future__ import annotations

import tomllib
from typing import Any

import pytest
from pydantic import TypeAdapter

from agent.node.storage import Directory, Zfs
from agent.storage import model, registry
from installer.answers.storages import AnyStorageTable
from installer.plan.storages import (
    collect_storage_secrets,
    plan_storage_files,
    plan_storage_secret_files,
    to_agent_storage,
)

ANSWER: TypeAdapter[AnyStorageTable] = TypeAdapter(AnyStorageTable)
AGENT: TypeAdapter[model.Storage] = TypeAdapter(model.Storage)
TABLES: list[dict[str, Any]] = [
    {"type": "directory", "path": "/srv/disks"},
    {"type": "lvm", "volume-group": "shared"},
    {"type": "lvm-thin", "volume-group": "fast", "thin-pool": "data"},
    {"type": "zfs", "dataset": "tank/guests"},
    {"type": "nfs", "server": "192.0.2.9", "export": "/export", "version": "4.1"},
    {"type": "smb", "server": "nas.example.org", "share": "guests"},
    {
        "type": "smb",
        "server": "nas.example.org",
        "share": "guests",
        "username": "node",
        "password": "geheim",
    },
    {"type": "iscsi", "portal": "192.0.2.9", "target": "iqn.2026-11.org.example:disks"},
    {"type": "rbd", "monitors": ["192.0.2.1"], "pool": "guests", "key": "geheim"},
    {"type": "gluster", "servers": ["192.0.2.1", "192.0.2.2"], "volume": "guests"},
]


def parse(table: dict[str, Any]) -> AnyStorageTable:
    return ANSWER.validate_python({"name": "one", **table})


@pytest.mark.parametrize("table", TABLES, ids=lambda table: str(table["type"]))
def test_the_agent_reads_what_the_installer_writes(table: dict[str, Any]) -> None:
    storage = parse(table)
    (file,) = plan_storage_files([storage])
    assert file.path == "/etc/slipway/storages/one.toml"
    assert "geheim" not in file.content
    read = AGENT.validate_python(tomllib.loads(file.content))
    assert read == to_agent_storage(storage)
    assert read.kind == table["type"]
    assert model.needs_secret(read) is bool(collect_storage_secrets([storage]))


def test_secrets_are_beside_the_files() -> None:
    storages = [parse(table) for table in TABLES if "geheim" in table.values()]
    assert {secret.get_secret_value() for secret in collect_storage_secrets(storages).values()} == {
        "geheim"
    }
    for action in plan_storage_secret_files(storages):
        assert action.path == "/etc/slipway/storages/one.secret"
        assert action.secret in collect_storage_secrets(storages)


def test_local_storages_are_those_of_the_node() -> None:
    kinds = [type(to_agent_storage(parse(table))) for table in TABLES[:4]]
    assert kinds == [Directory, model.Lvm, model.ThinPool, Zfs]


def test_a_secret_lies_beside_the_storage_that_has_one() -> None:
    tables = [TABLES[4] | {"name": "open"}, TABLES[6] | {"name": "locked"}]
    storages = [ANSWER.validate_python(table) for table in tables]
    (action,) = plan_storage_secret_files(storages)
    assert action.path == str(registry.secret_path("locked"))
    assert collect_storage_secrets(storages)[action.secret].get_secret_value() == "geheim"
