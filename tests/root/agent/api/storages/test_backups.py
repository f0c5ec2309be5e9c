"""Backups as Ansible's proxmox_backup requests them, their listing, restores, and backup jobs."""

import shutil
import time
from types import SimpleNamespace

import pytest

from agent.access.rights import pool_of
from agent.api.backups import restore_steps
from agent.api.errors import ApiError
from agent.api.guests import find_guest
from agent.api.tasks import start_task
from agent.backup import operations
from agent.backup.job_model import BackupJob
from agent.backup.labels import BackupLabel
from agent.backup.replacement.operations import ReplaceRequest, replace_guest
from agent.backup.restore import operations as restore_operations
from agent.backup.section import read_jobs
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import SlipwayError
from agent.core.operation import Request
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc.model import LXC_DIR
from agent.monitoring.inventory.offers import read_offer
from agent.ownership.query import LIBVIRT_DEFINITIONS_DIR
from agent.runtime.dispatch.router import call
from tests.root.agent.api.storages.backups import DUMP, restore
from tests.root.agent.api.storages.conftest import (
    FILES,
    LOCAL,
    MAIL,
    STORAGE,
    WEB,
    create_container,
    define_vm,
    give_pool,
    list_ids,
)
from tests.unit.agent.api.client import ADMINISTRATOR
from tests.unit.agent.own_node import stand_in

pytestmark = pytest.mark.usefixtures("node")
ANSIBLE = {
    "mode": "snapshot",
    "notes-template": "{{guestname}}",
    "notification-mode": "auto",
    "storage": "local",
    "vmid": str(MAIL),
    "all": 0,
}
# A replacement gives the container a new root disk.
RESTORED = LOCAL / "container-mail_disk1/letter"
OLD = "local:backup/vzdump-qemu-web-2026_03_01-01_00_00"


def add_old_backup():
    """Release 0.2.0 has written no label."""
    folder = LOCAL / "backup/vm/web/20260301T010000Z"
    folder.mkdir(parents=True)
    shutil.copy(LIBVIRT_DEFINITIONS_DIR / "web.xml", folder / "vmconfig.copy.xml")


def delete_container():
    shutil.rmtree(LXC_DIR / "mail")
    shutil.rmtree(LOCAL / "container-mail")


def test_a_backup_is_listed_with_its_vmid_also_after_its_guest_is_gone(api):
    api.finish(api.post(DUMP, ANSIBLE | {"notes-template": "{{vmid}} on {{node}}"}))
    add_old_backup()
    delete_container()
    old, new = api.get(f"{STORAGE}/local/content", content="backup").data
    assert (old["volid"], old["vmid"], old["ctime"], old["notes"]) == (OLD, WEB, 1772326800, "web")
    assert (new["vmid"], new["subtype"], new["notes"]) == (MAIL, "lxc", "100 on node1")
    assert new["volid"].startswith("local:backup/vzdump-lxc-100-") and new["size"] > 0
    assert list_ids(api, vmid=MAIL) == [new["volid"]]
    assert restore(api, MAIL, new["volid"]) == "mail"
    assert (LOCAL / "container-mail/letter").read_text() == "Dear reader"
    api.finish(api.delete(f"{STORAGE}/local/content/{OLD}"))
    assert list((LOCAL / "backup/vm/web").iterdir()) == []


def test_a_restore_copies_a_guest_or_with_force_replaces_it(api):
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    [archive], letter = list_ids(api, "files"), LOCAL / "container-mail/letter"
    letter.write_text("changed")
    assert restore(api, 200, archive) == "mail-200"
    old, new = (ContainerConfig((LXC_DIR / x / "config").read_text()) for x in ("mail", "mail-200"))
    assert new.mac not in ("", old.mac) and new.get_value("lxc.uts.name") == "mail-200"
    assert (LOCAL / "container-mail-200/etc/hostname").read_text() == "mail-200\n"
    with pytest.raises(ApiError, match="already exists"):
        restore(api, MAIL, archive)
    with pytest.raises(SlipwayError, match="no pool none"):
        restore(api, MAIL, archive, force=True, storage="none")
    with acting_as(ADMINISTRATOR), pytest.raises(ApiError, match="other kind"):
        restore_steps("vm", 300, "node1", archive)
    assert letter.read_text() == "changed"
    assert restore(api, MAIL, archive, force=True) == "mail"
    assert RESTORED.read_text() == "Dear reader"


def test_a_guest_is_replaced_only_by_a_backup_that_can_be_restored(api):
    config, letter = f"/nodes/node1/lxc/{MAIL}/config", LOCAL / "container-mail/letter"
    assert api.put(config, protection=1).data is None
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    [archive], [data] = list_ids(api, "files"), FILES.glob("backup/container/mail/*/root.tar.zst")
    with pytest.raises(SlipwayError, match="protected"):
        restore(api, MAIL, archive, force=True)
    assert api.put(config, protection=0).data is None
    letter.write_text("changed")
    # Without checksums, as from 0.2.0, only the restore finds the damage.
    data.with_name("checksums.json").unlink()
    intact = data.read_bytes()
    data.write_bytes(intact[: len(intact) // 2])
    values = {"vmid": MAIL, "ostemplate": archive, "restore": 1, "force": 1}
    assert api.exit_status(api.post("/nodes/node1/lxc", values)) != "OK"
    assert letter.read_text() == "changed"
    data.write_bytes(intact)
    api.finish(api.post("/nodes/node1/lxc", values))
    assert RESTORED.read_text() == "Dear reader"
    assert [path.name for path in LXC_DIR.iterdir()] == ["mail"]


def test_a_pools_user_replaces_a_guest_which_keeps_its_number_and_pool(api):
    shop, office = give_pool("shop", "nobody", "mail"), give_pool("office", "daemon", "web")
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    [data] = FILES.glob("backup/container/mail/*/root.tar.zst")
    letter, intact = LOCAL / "container-mail/letter", data.read_bytes()
    letter.write_text("changed")
    request = ReplaceRequest(guest="mail", target="files")
    with acting_as(office), pytest.raises(SlipwayError, match="lacks the role"):
        call(replace_guest, request)
    with acting_as(shop):
        plan = call(replace_guest, request.model_copy(update={"dry_run": True}))
        assert f"Deleting the volume {letter.parent}" in "\n".join(plan.commands)
        data.write_bytes(intact[: len(intact) // 2])
        with pytest.raises(SlipwayError):
            call(replace_guest, request)
        assert letter.read_text() == "changed"
        data.write_bytes(intact)
        call(replace_guest, request)
        assert find_guest(MAIL).name == "mail"
    assert (RESTORED.read_text(), pool_of("container-mail")) == ("Dear reader", "shop")
    assert [path.name for path in LXC_DIR.iterdir()] == ["mail"]


def test_a_guest_is_not_replaced_with_the_backup_of_a_renamed_guest(api):
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    [label] = FILES.glob("backup/container/mail/*/label.json")
    label.write_text(BackupLabel(number=WEB).model_dump_json())
    (LOCAL / "container-mail/letter").write_text("changed")
    with acting_as(ADMINISTRATOR), pytest.raises(SlipwayError, match="under another name"):
        call(replace_guest, ReplaceRequest(guest="mail", target="files"))
    assert (LOCAL / "container-mail/letter").read_text() == "changed"


def test_a_protected_guest_is_not_replaced(api):
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    (LOCAL / "container-mail/letter").write_text("changed")
    assert api.put(f"/nodes/node1/lxc/{MAIL}/config", protection=1).data is None
    with acting_as(ADMINISTRATOR), pytest.raises(SlipwayError, match="protected"):
        call(replace_guest, ReplaceRequest(guest="mail", target="files"))
    assert (LOCAL / "container-mail/letter").read_text() == "changed"
    assert [path.name for path in LXC_DIR.iterdir()] == ["mail"]


def test_a_pools_user_is_offered_the_storages_that_can_hold_backups(api, monkeypatch):
    monkeypatch.setattr(
        "agent.monitoring.inventory.offers.read_capabilities", lambda: SimpleNamespace(kind="qemu")
    )
    monkeypatch.setattr("agent.guests.query.list_guests", lambda: [])
    with acting_as(give_pool("shop", "nobody")):
        offer = call(read_offer, Request())
    assert offer.available and not offer.kvm
    assert [each.name for each in offer.storages if each.files] == ["files", "local"]


def test_a_guest_is_not_replaced_if_the_saved_name_cannot_be_used(api):
    api.finish(api.post(DUMP, vmid=MAIL, storage="files"))
    [archive] = list_ids(api, "files")
    restore(api, 200, archive)
    delete_container()
    (LXC_DIR / "mail").mkdir()
    (LXC_DIR / "mail/leftover").touch()
    with pytest.raises(SlipwayError, match="already exists"):
        restore(api, 200, archive, force=True)
    assert (LOCAL / "container-mail-200/letter").exists()


def test_only_a_requested_retention_deletes_backups(api):
    api.finish(api.post(DUMP, ANSIBLE))
    [first] = (LOCAL / "backup/container/mail").iterdir()
    for day in range(1, 9):
        shutil.copytree(first, first.with_name(f"2020010{day}T000000Z"))
    api.finish(api.post(DUMP, ANSIBLE))
    assert len(list_ids(api, content="backup")) == 10
    api.finish(api.post(DUMP, ANSIBLE | {"prune-backups": "keep-last=2"}))
    assert len(list_ids(api, content="backup")) == 2


def test_another_node_skips_the_guests_and_a_failure_has_ansibles_status(api):
    assert api.post("/nodes/node2/vzdump", ANSIBLE).data == "OK"
    assert api.post(DUMP, ANSIBLE, vmid="100,999").message.endswith(" does not exist")
    for name, value in {
        "compress": "lzo",
        "prune-backups": "keep-daily=1",
        "notes-template": "{{cluster}}",
        "dumpdir": "/srv",
        "storage": "local-lvm",
        "protected": 1,
    }.items():
        assert list(api.post(DUMP, ANSIBLE | {name: value}).errors) == [name]
    stand_in("tar", "exit 2")
    assert api.exit_status(api.post(DUMP, ANSIBLE)) == "job errors"


def test_a_pools_user_reaches_only_the_pools_backups(api):
    add_old_backup()
    shop = api.as_caller(give_pool("shop", "nobody", "mail"))
    office = api.as_caller(give_pool("office", "daemon", "web"))
    assert office.post(DUMP, ANSIBLE).status == 403
    shop.finish(shop.post(DUMP, all=1))
    [archive] = list_ids(shop, content="backup")
    assert list_ids(office, content="backup") == [OLD]
    assert office.delete(f"{STORAGE}/local/content/{archive}").status == 500
    [folder] = (LOCAL / "backup/container/mail").iterdir()
    named = {"guest": "mail", "target": "local", "time": folder.name}
    for caller, operation, request in (
        (office, operations.delete_backup, operations.DeleteRequest(**named)),
        (
            office,
            restore_operations.restore_backup,
            restore_operations.RestoreRequest(**named, pool="office"),
        ),
        (
            shop,
            restore_operations.restore_backup,
            restore_operations.RestoreRequest(**named, pool="office"),
        ),
        (shop, operations.create_backups, operations.BackupRequest(target="local", all=True)),
        (
            shop,
            operations.create_backups,
            operations.BackupRequest(target=str(FILES), guests=["mail"]),
        ),
    ):
        with acting_as(caller.caller), pytest.raises(SlipwayError) as refusal:
            call(operation, request)
        assert refusal.value.code == "forbidden"
    assert restore(shop, 200, archive, pool="shop") == "mail-200"


def test_a_guest_is_not_deleted_for_a_restore_that_would_then_be_refused(api):
    add_old_backup()
    api.finish(api.post(DUMP, ANSIBLE))
    shop = give_pool("shop", "nobody", "web")
    with acting_as(shop):
        with pytest.raises(SlipwayError, match="before it joined the pool"):
            start_task(
                "qmrestore", WEB, "node1", restore_steps("vm", WEB, "node1", OLD, force=True)[1]
            )
        with pytest.raises(SlipwayError, match="a number or a UUID"):
            _, steps = restore_steps("vm", WEB, "node1", OLD, force=True, name="7")
            start_task("qmrestore", WEB, "node1", steps)
    [archive] = list_ids(api, content="backup", vmid=MAIL)
    with pytest.raises(SlipwayError, match="invalid container name"):
        restore(api, MAIL, archive, force=True, name="mail.example.org")
    assert (LOCAL / "container-mail/letter").exists()


def test_a_new_guest_does_not_inherit_the_backups_of_its_name(api):
    add_old_backup()
    api.finish(api.post(DUMP, ANSIBLE))
    delete_container()
    create_container("mail")
    define_vm("web")
    assert (
        list_ids(api.as_caller(give_pool("shop", "nobody", "web", "mail")), content="backup") == []
    )


def test_a_job_is_created_changed_and_deleted(api):
    values = {"id": "nightly", "schedule": "mon..fri 22:30", "storage": "files", "comment": "a"}
    assert api.post("/cluster/backup", values, vmid=WEB, enabled=1, compress="zstd").data is None
    assert "already exists" in api.post("/cluster/backup", values, all=1).message
    [job] = api.as_caller(Caller("vic", Role.VIEWER)).get("/cluster/backup").data
    assert job.items() >= {**values, "vmid": "101", "type": "vzdump", "compress": "zstd"}.items()
    assert 0 < job["next-run"] - time.time() < 4 * 86400
    changes = {"vmid": "101,100", "prune-backups": "keep-last=3", "delete": "comment"}
    assert api.put("/cluster/backup/nightly", changes).data is None
    assert read_jobs()["nightly"] == BackupJob(
        on="mon..fri 22:30", to="files", keep=3, guests=("web", "mail")
    )
    assert "comment" not in api.get("/cluster/backup/nightly").data
    for name, value in {"schedule": "soon", "enabled": 0, "mode": "stop", "node": "node1"}.items():
        assert list(api.put("/cluster/backup/nightly", {name: value}).errors) == [name]
    assert api.delete("/cluster/backup/nightly").data is None
    assert api.get("/cluster/backup/nightly").message.endswith(" does not exist")
