"""Storages are listed, added, changed and removed."""

from types import SimpleNamespace

import pytest

from agent.api.storages import settings, status_routes
from agent.configuration import read_section
from agent.monitoring.inventory.model import Capacity, StorageSummary
from agent.node import config
from agent.storage import connection, registry
from agent.storage.management.section import SECTION
from tests.root.agent.api.storages.conftest import FILES, LOCAL, STORAGE, give_pool

pytestmark = pytest.mark.usefixtures("node")
SMB = {"storage": "nas", "type": "cifs", "server": "192.0.2.9", "share": "a", "username": "pve"}


@pytest.fixture
def _no_servers(monkeypatch):
    for name in ("connect_storage", "disconnect_storage"):
        monkeypatch.setattr(connection, name, lambda *_, **__: connection.Plan())


def test_the_storages_are_listed_with_their_contents(api):
    files, local = api.as_caller(give_pool("shop", "nobody")).get("/storage").data
    assert (files["storage"], files["type"], files["path"]) == ("files", "dir", str(FILES))
    assert (local["shared"], local["path"]) == (0, str(LOCAL))
    assert local["content"] == "backup,images,import,iso,rootdir,snippets,vztmpl"
    assert api.get("/storage", type="nfs").data == []
    assert api.get("/storage/none").message.endswith(" does not exist")


def test_local_lvm_is_accepted_everywhere_and_listed_on_lvm(api):
    assert api.get("/storage/local-lvm").data["content"] == "images,rootdir"
    assert len(api.get("/storage").data) == 2
    text = config.PATH.read_text().replace('"directory"', '"lvm-thin"')
    config.PATH.write_text(text.replace(f'path = "{LOCAL}"', 'volume_group = "slipway"'))
    assert [x["storage"] for x in api.get("/storage", type="lvmthin").data] == ["local-lvm"]
    assert api.delete("/storage/local-lvm").status == api.delete("/storage/local").status == 400


def test_a_storage_whose_server_is_silent_has_no_space(api, monkeypatch):
    space = Capacity(total=100, used=25)
    storages = [
        StorageSummary(name="local", kind="dir", active=True, space=space),
        StorageSummary(name="files", kind="directory", active=False),
    ]
    monkeypatch.setattr(
        status_routes, "call_as_reader", lambda *_: SimpleNamespace(storages=storages)
    )
    files, local = api.get(STORAGE).data
    assert (files["active"], files["total"], local["avail"], local["used_fraction"]) == (
        0,
        0,
        75,
        0.25,
    )
    assert api.get(STORAGE, content="vztmpl").data == [local]
    assert api.get(f"{STORAGE}/local-lvm/status").data["used"] == 25


@pytest.mark.usefixtures("_no_servers")
def test_a_storage_is_added_changed_and_removed(api):
    assert api.post("/storage", SMB, password="first-secret", content="iso,backup").data
    assert "already exists" in api.post("/storage", SMB, password="first-secret").message
    read = api.get("/storage/nas").data
    assert read.items() >= {**SMB, "content": "iso,backup", "shared": 1}.items()
    assert "secret" not in str(api.get("/storage").data)
    changes = {"password": "next-secret", "nodes": "node1", "content": "backup"}
    assert api.put("/storage/nas", changes, digest=read["digest"]).data
    assert api.put("/storage/nas", content="iso", digest=read["digest"]).status == 500
    assert registry.read_secret("nas") == "next-secret"
    assert read_section(SECTION)["nas"].nodes == ("node1",)
    assert api.put("/storage/nas", delete="nodes,content").data
    assert api.get("/storage/nas").data.keys() == read.keys()
    assert api.delete("/storage/nas").data is None
    assert "nas" not in registry.load()


def test_what_a_storage_cannot_do_is_refused_by_name(api):
    for name, values in {
        "type": {"type": "pbs"},
        "password": {},
        "content": {"password": "a", "content": "films"},
        "shared": {"password": "a", "shared": 0},
        "disable": {"password": "a", "disable": 1},
        "export": {"password": "a", "export": "/a"},
        "share": {"password": "a", "share": "a,b"},
        "keyring": {"password": "a", "keyring": "a"},
    }.items():
        assert list(api.post("/storage", SMB | values).errors) == [name]
    assert (
        api.as_caller(give_pool("shop", "nobody")).post("/storage", SMB, password="a").status == 403
    )


def test_options_are_read_back():
    for word, options in {
        "nfs": {"server": "nas", "export": "/a", "options": "vers=4.2"},
        "iscsi": {"portal": "[2001:db8::1]:3261", "target": "iqn.2026-01.org.example:a"},
        "rbd": {"monhost": "192.0.2.1,192.0.2.2", "pool": "vms", "username": "admin"},
        "lvmthin": {"vgname": "data", "thinpool": "thin"},
        "zfspool": {"pool": "tank/guests"},
    }.items():
        assert settings.format_options(settings.parse_options(word, options)) == options


def test_ansible_finds_the_fixed_options_that_it_has_set(api):
    values = {"is_mountpoint": "no", "snapshot-as-volume-chain": 0}
    assert api.put("/storage/files", values, content="iso").data
    assert api.get("/storage/files").data.items() >= values.items()
    assert api.put("/storage/files", delete="snapshot-as-volume-chain").data
    read = api.get("/storage/files").data
    assert (read.keys() & values.keys(), read["content"]) == ({"is_mountpoint"}, "iso")


def test_a_pools_administrator_has_the_privileges_that_ansible_checks_before_a_backup(api):
    found = api.as_caller(give_pool("shop", "nobody", "web")).get("/access/permissions").data
    assert "VM.Backup" in found["/pool/shop"] and "/" not in found
    assert found["/storage/files"] == {"Datastore.AllocateSpace": 1, "Datastore.Audit": 1}
