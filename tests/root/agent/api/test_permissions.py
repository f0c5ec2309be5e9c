"""The routes for pools, grants and privileges, through the real operations."""

import pytest

from agent.api.inventory import view
from agent.core.caller import Caller, Role
from agent.guests.numbers import local
from agent.guests.numbers.model import NumberedGuest
from agent.monitoring.inventory.model import GuestEntry, Inventory
from tests.unit.agent.access.conftest import accounts, node  # noqa: F401

# The fixture's guests get their VMIDs in the order of their keys.
DB, MAIL, PAYROLL, WEB = range(100, 104)
# The Terraform provider Telmate does not start without these.
TELMATE = """Datastore.AllocateSpace Datastore.Audit Pool.Allocate Pool.Audit Sys.Audit Sys.Console
Sys.Modify VM.Allocate VM.Audit VM.Clone VM.Config.CDROM VM.Config.Cloudinit VM.Config.CPU
VM.Config.Disk VM.Config.HWType VM.Config.Memory VM.Config.Network VM.Config.Options VM.Migrate
VM.Monitor VM.PowerMgmt""".split()


async def read_view():
    keys = ("container-db", "container-mail", "vm-payroll", "vm-web")
    guests = (
        GuestEntry(guest=NumberedGuest(number, key, "node1"), state="stopped", settings={})
        for number, key in enumerate(keys, DB)
    )
    inventory = Inventory(node="node1", cluster="", quorate=True, nodes=(), guests=tuple(guests))
    return view.encode_inventory(inventory)


@pytest.fixture(autouse=True)
def as_user(api, node, accounts, monkeypatch, tmp_path):  # noqa: F811
    monkeypatch.setattr(local, "STORE", local.LocalRecordStore(tmp_path / "numbers"))
    monkeypatch.setattr(local, "LOCKS", tmp_path / "locks")
    monkeypatch.setattr(view.CACHE, "read", read_view)
    return lambda *arguments: api.as_caller(accounts(*arguments))


def list_members(api, pool):
    return [member["vmid"] for member in api.get(f"/pools/{pool}").data["members"]]


def test_a_pool_is_managed_in_both_forms(api):
    assert api.post("/pools", poolid="lab", comment="Tests & more").data is None
    assert "already exists" in api.post("/pools", poolid="lab").message
    assert api.get("/pools").data[:2] == [
        {"poolid": "lab", "comment": "Tests & more"},
        {"poolid": "office"},
    ]
    assert "already belongs" in api.put("/pools/lab", vms=WEB).message
    assert api.put("/pools", {"allow-move": 1}, poolid="lab", vms=[WEB, DB]).data is None
    assert api.put("/pools/lab", vms=f"{DB}", delete=1, comment="").data is None
    (pool,) = api.get("/pools", poolid="lab").data
    assert pool == api.get("/pools/lab").data and "comment" not in pool
    (member,) = pool["members"]
    assert member.items() >= {"id": "qemu/103", "type": "qemu", "vmid": WEB, "name": "web"}.items()
    assert member["status"] == "stopped"
    assert api.get("/pools/lab", type="lxc").data["members"] == []
    assert api.delete("/pools/lab").message == "delete pool failed: pool 'lab' is not empty"
    assert api.put("/pools?poolid=lab", vms=WEB, delete=1).data is None
    assert api.delete("/pools", poolid="lab").data is None
    assert api.delete("/pools/lab").message == "delete pool failed: pool 'lab' does not exist"
    missing = api.get("/pools", poolid="lab")
    assert (missing.status, missing.reason) == (500, "pool 'lab' does not exist")


def test_what_a_pool_cannot_have_is_refused(api):
    assert list(api.post("/pools", poolid="a/b").errors) == ["poolid"]
    assert list(api.put("/pools/shop", storage="local").errors) == ["storage"]
    assert list(api.put("/pools/shop", vms="web").errors) == ["vms"]
    assert api.put("/pools/shop", vms=f"{MAIL},999").message.endswith("999 does not exist")
    assert list_members(api, "shop") == [DB, WEB]


def test_a_pools_administrator_sees_that_pool_and_changes_no_permission(as_user):
    ann = as_user("ann")
    assert ann.get("/pools").data == [{"poolid": "shop"}]
    assert list_members(ann, "shop") == [DB, WEB]
    assert [each["ugid"] for each in ann.get("/access/acl").data] == ["shop"]
    grant = {"users": "ann@pam", "roles": "Administrator"}
    for api in (ann, as_user("watcher")):
        answers = (
            api.post("/pools", poolid="new"),
            api.put("/pools/shop", vms=WEB, delete=1),
            api.delete("/pools/shop"),
            api.put("/access/acl", grant, path="/"),
            api.put("/access/acl", grant, path="/pool/shop"),
            api.get("/access/permissions", userid="olga@pam"),
        )
        assert [each.status for each in answers] == [403] * 6
    assert ann.get("/pools/office").status == ann.get("/pools/missing").status == 403
    assert as_user("guest").get("/pools").status == 403


def test_a_grant_is_read_back_as_it_was_written(api, as_user):
    before = api.get("/access/acl").data
    assert before[2] == {
        "path": f"/vms/{WEB}",
        "type": "user",
        "ugid": "vic@pam",
        "roleid": "PVEAuditor",
        "propagate": 1,
    }
    for path, role in (
        ("/", "PVEVMUser"),
        ("/pool/office", "PVEVMAdmin"),
        ("/vms/101", "PVEAdmin"),
    ):
        values = {"path": path, "roles": role, "users": "vic@pam", "groups": "vm admins,shop"}
        assert api.put("/access/acl", values, propagate=1).data is None
        added = [x for x in api.get("/access/acl").data if x not in before]
        assert [(x["path"], x["roleid"], x["ugid"]) for x in added] == [
            (path, role, name) for name in ("vic@pam", "vm admins", "shop")
        ]
        assert "VM.PowerMgmt" in as_user("vic").get("/access/permissions").data[path]
        api.put("/access/acl", values, roles="PVEAuditor", delete=1)
        assert len(api.get("/access/acl").data) == len(before) + 3
        assert api.put("/access/acl", values, delete=1).data is None
    assert api.get("/access/acl").data == before


@pytest.mark.parametrize(
    "wrong",
    [
        {"path": "/storage/local"},
        {"roles": "NoAccess"},
        {"roles": "PVEVMAdmin"},
        {"roles": "PVEAuditor,Administrator"},
        {"users": "ann@pve"},
        {"users": ""},
        {"tokens": "ann@pam!ci"},
        {"propagate": 0},
    ],
)
def test_a_grant_that_slipway_cannot_keep_is_refused_by_name(api, wrong):
    answer = api.put("/access/acl", {"path": "/", "roles": "PVEAuditor", "users": "a@pam"} | wrong)
    assert (answer.status, answer.errors.keys()) == (400, wrong.keys())


def test_privileges_follow_from_the_roles(api, as_user):
    own = api.as_caller(Caller("root", Role.ADMINISTRATOR, token="ci"))
    for userid in ("root@pam", "root@pam!ci"):
        (privileges,) = own.get("/access/permissions", userid=userid, path="/").data.values()
        assert {*TELMATE, "VM.Backup", "Datastore.Allocate"} <= privileges.keys()
    ann = as_user("ann").get("/access/permissions").data
    assert ann == api.get("/access/permissions", userid="ann@pam").data
    paths = [path for path in ann if not path.startswith("/storage/")]
    assert paths == ["/pool/shop", f"/vms/{DB}", f"/vms/{WEB}"]
    assert ann["/pool/shop"]["VM.Allocate"] == 1 and "Sys.Modify" not in ann["/pool/shop"]
    limited = as_user("ann", Role.VIEWER).get("/access/permissions", userid="ann@pam").data
    assert "VM.PowerMgmt" not in limited[f"/vms/{WEB}"]
    path = f"/vms/{PAYROLL}"
    assert as_user("ann").get("/access/permissions", path=path).data == {path: {}}
    assert "VM.Audit" in as_user("watcher").get("/access/permissions", path=path).data[path]
    assert as_user("guest").get("/access/permissions").data == {}


def test_the_roles_are_listed(api):
    roles = {each["roleid"]: each["privs"].split(",") for each in api.get("/access/roles").data}
    assert list(api.get("/access/roles/PVEVMUser").data) == roles["PVEVMUser"]
    assert api.get("/access/roles/Other").message == "role 'Other' does not exist"
