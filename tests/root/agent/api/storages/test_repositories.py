"""A backup repository as a storage of the API."""

import pytest

from agent.api.storages import status_routes
from agent.backup.replacement import operations as replacement
from agent.backup.repository.operations import ChangeBackupRequest, change_backup
from agent.backup.section import read_jobs
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.runtime.dispatch.router import call
from tests.root.agent.api.storages.backups import DUMP, restore
from tests.root.agent.api.storages.conftest import LOCAL, MAIL, STORAGE, give_pool, list_ids
from tests.unit.agent.backup.conftest import own_repository_files, vault  # noqa: F401

pytestmark = pytest.mark.usefixtures("node", "vault")
CONTENT = f"{STORAGE}/vault/content"


def test_a_repository_is_a_storage_that_holds_only_backups(api, monkeypatch):
    monkeypatch.setattr(status_routes, "_read_usage", lambda _node: {})
    listed = api.get(STORAGE, content="backup", storage="vault").data
    assert [(x["type"], x["content"], x["active"]) for x in listed] == [("restic", "backup", 1)]
    assert list_ids(api, "vault") == []
    assert list(api.put("/storage/vault", content="backup").errors) == ["storage"]
    assert list(api.delete("/storage/vault").errors) == ["storage"]
    viewer = api.as_caller(Caller("vic", Role.VIEWER))
    answers = [viewer.get(x).data for x in ("/storage", "/slipway/backup/repository/list")]
    assert all("vault" in str(each) and "password" not in str(each) for each in answers)


def test_a_pools_user_lists_protects_and_restores_only_the_pools_backups(api):
    shop = api.as_caller(give_pool("shop", "nobody", "mail"))
    office = api.as_caller(give_pool("office", "daemon", "web"))
    shop.finish(shop.post(DUMP, vmid=MAIL, storage="vault"))
    [archive] = list_ids(shop, "vault")
    assert archive.startswith("vault:backup/vzdump-lxc-100-") and list_ids(office, "vault") == []
    assert shop.put(f"{CONTENT}/{archive}", notes="Release 2", protected=1).data is None
    [item] = api.get(CONTENT, vmid=MAIL).data
    assert (item["volid"], item["notes"], item["protected"]) == (archive, "Release 2", 1)
    assert "is protected" in shop.delete(f"{CONTENT}/{archive}").message
    assert "does not exist" in office.put(f"{CONTENT}/{archive}", protected=0).message
    assert shop.post("/slipway/backup/verify", target="vault").status == 403
    time = archive[-19:].replace("_", "").replace("-", "T") + "Z"
    change = ChangeBackupRequest(guest="mail", target="vault", time=time, protected=False)
    with acting_as(office.caller), pytest.raises(SlipwayError, match="on no backup"):
        call(change_backup, change)
    assert restore(shop, 200, archive, pool="shop") == "mail-200"
    assert (LOCAL / "container-mail-200/letter").read_text() == "Dear reader"
    with acting_as(shop.caller):
        call(change_backup, change)
    shop.finish(shop.delete(f"{CONTENT}/{archive}"))
    assert list_ids(api, "vault") == []


def test_a_verification_is_a_task_that_fails_on_damage(api, tmp_path):
    api.finish(api.post(DUMP, vmid=MAIL, storage="vault"))
    api.finish(api.post("/slipway/backup/verify", target="vault"))
    next(tmp_path.glob("vault/data/*/*")).unlink()
    assert "is damaged" in api.exit_status(api.post("/slipway/backup/verify", target="vault"))
    assert api.get("/slipway/backup/repository/list").data[0]["state"]["damage"]


def test_a_job_leaves_retention_to_the_repository_unless_it_has_a_count(api):
    retention = {"prune-backups": "keep-last=3"}
    job = {"id": "nightly", "schedule": "daily", "storage": "files", "all": 1, **retention}
    assert api.post("/cluster/backup", job).data is None
    assert api.put("/cluster/backup/nightly", storage="vault").data is None
    assert read_jobs()["nightly"].to == "vault"
    assert "prune-backups" not in api.get("/cluster/backup/nightly").data
    assert api.put("/cluster/backup/nightly", retention).data is None
    assert api.put("/cluster/backup/nightly", storage="vault", schedule="weekly").data is None
    assert api.get("/cluster/backup/nightly").data["prune-backups"] == {"keep-last": "3"}


def test_a_forced_restore_locks_the_repository_until_its_end(api, tmp_path, monkeypatch):
    api.finish(api.post(DUMP, vmid=MAIL, storage="vault"))
    [archive], finish = list_ids(api, "vault"), replacement.provide_tag_networks

    def check_lock(*arguments, **options):
        assert list(tmp_path.glob("vault/locks/*"))
        finish(*arguments, **options)

    monkeypatch.setattr(replacement, "provide_tag_networks", check_lock)
    assert restore(api, MAIL, archive, force=True) == "mail"
    assert not list(tmp_path.glob("vault/locks/*"))
