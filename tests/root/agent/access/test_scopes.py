"""What the router permits a user who has roles only on pools and guests."""

from dataclasses import replace

import pytest

from agent.access import operations
from agent.access.rights import pool_of, role_for_guest
from agent.access.scopes import CreationScope, GuestScope, GuestsScope
from agent.configuration import paths
from agent.core import event_log
from agent.core.caller import Caller, Role, acting_as, current_caller
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.guests import query
from agent.guests.model import Guest
from agent.runtime.dispatch import router
from agent.runtime.dispatch.protocol import Call
from agent.runtime.tasks import runner
from agent.runtime.tasks.files import TaskFiles
from tests.unit.agent.access.calls import OPERATIONS, call, refusal
from tests.unit.agent.access.conftest import create_pool, grant

pytestmark = pytest.mark.usefixtures("node")
NEW_VM = {"name": "new", "pool": "shop"}


def test_roles_come_from_groups_pools_and_guests_up_to_the_limit(accounts):
    names = ("ann", "olga", "vic", "guest", "watcher", "unknown")
    roles = {x: [role_for_guest(accounts(x), y) for y in ("vm-web", "vm-payroll")] for x in names}
    assert list(roles.values()) == [[3, 0], [2, 0], [1, 0], [0, 0], [1, 1], [0, 0]]
    assert role_for_guest(accounts("ann", Role.VIEWER), "vm-web") is Role.VIEWER
    assert (pool_of("container-db"), pool_of("vm-db")) == ("shop", "")
    grant("administrator", users=["guest"])
    assert accounts("guest").role is Role.ADMINISTRATOR
    assert accounts("guest", Role.OPERATOR).role is Role.OPERATOR


def test_a_revoked_grant_ends_for_a_caller_that_was_identified_before(accounts):
    grant("administrator", users=["olga"], pool="office")
    olga = accounts("olga")
    operations.revoke_role(operations.RevokeRequest(users=["olga"], pool="shop"))
    assert refusal(olga, "vm.start", name="web")


def test_a_damaged_section_grants_nothing(accounts):
    ann = accounts("ann")
    (record,) = (paths.STATE / "records").glob("*access")
    record.unlink()
    record.write_text("damaged")
    assert refusal(ann, "vm.start", name="web") and accounts("watcher").role is Role.VIEWER


def test_every_operation_on_a_guest_needs_its_role_on_that_guest(accounts):
    callers = {Role.VIEWER: "vic", Role.OPERATOR: "olga", Role.ADMINISTRATOR: "ann"}
    grant("viewer", users=["vic"], guest="db")
    scoped = [each for each in OPERATIONS.values() if isinstance(each.scope, GuestScope)]
    assert len(scoped) > 50
    for operation in scoped:
        scope = operation.scope
        own, other = ("db", "mail") if scope.kind == "container" else ("web", "payroll")
        fields = operation.request_type.model_fields
        assert scope.field in fields
        for role, user in callers.items():
            for guest in (own, other, "missing"):
                # The required fields get values that are not valid, but that no check refuses.
                values = {x: "vm" for x in fields if fields[x].is_required()} | {scope.field: guest}
                request = operation.request_type.model_construct(**values)
                if guest == own and role >= operation.role:
                    assert router.admit(operation, request, accounts(user)).role is role
                    continue
                with pytest.raises(SlipwayError, match="the role"):
                    router.admit(operation, request, accounts(user))


def test_an_operation_without_a_scope_needs_the_role_on_the_cluster(accounts):
    ann = accounts("ann")
    for operation in OPERATIONS.values():
        if not operation.scope and operation.role > Role.ANYONE:
            with pytest.raises(SlipwayError, match="needs (root|the role .* on the whole cluster)"):
                router.admit(operation, Request(), ann)


def test_an_account_without_a_role_learns_only_about_itself_and_the_software(accounts):
    permitted = set()
    for name, operation in OPERATIONS.items():
        try:
            router.authorize(operation, accounts("guest"))
            permitted.add(name)
        except SlipwayError as error:
            assert operation.role is Role.ROOT or "slipway acl grant" in error.hint
    # A task's steps are authorized one by one.
    assert permitted == {"acl.show", "api.task.start", "api.version", "command.syntax", "status"}


def test_members_do_not_list_their_guests_for_a_limited_user(accounts):
    assert refusal(accounts("ann"), "guest.list-keys")
    assert refusal(accounts("ann"), "guest.numbers.here")


def test_only_operations_on_guests_and_own_tasks_let_a_limited_user_change_something():
    # These check the owner of the task or the backup themselves.
    checking = ("task.cancel", "backup.delete", "backup.set")
    for name, operation in OPERATIONS.items():
        if operation.scope and operation.changes and name not in checking:
            assert isinstance(operation.scope, GuestScope | GuestsScope | CreationScope), name


@pytest.mark.parametrize(
    ("values", "reason"),
    [
        ({"image": "/etc/shadow"}, "a path or a URL"),
        ({"image": "https://example.org/a.qcow2"}, "a path or a URL"),
        ({"image": "local:../vm-payroll.qcow2"}, "a path or a URL"),
        ({"isos": ["local:a.iso", "/dev/sda"]}, "a path as an ISO"),
        ({"hardware": {"pci": ["03:00.0"]}}, "PCI device"),
        ({"hardware": {"usb": ["1234:5678"]}}, "USB device"),
        ({"hardware": {"pinning": "0-3"}}, "pinning"),
        ({"hardware": {"hugepages": "1G"}}, "hugepages"),
        ({"start_delay": 3600}, "start delay"),
        ({"name": "7"}, "a number or a UUID"),
        ({"name": "0b1c5c1e-5d0a-4c57-8f0e-3f1d2a9c7b64"}, "a number or a UUID"),
        ({"pool": None}, "outside a pool"),
        ({"pool": "office"}, "in the pool office"),
    ],
)
def test_no_option_of_a_new_vm_reaches_the_node(accounts, values, reason):
    assert reason in refusal(accounts("ann"), "vm.create", **NEW_VM | values)
    assert not refusal(Caller("root", Role.ADMINISTRATOR), "vm.create", **NEW_VM | values)


def test_stored_images_and_neutral_values_are_permitted(accounts):
    hardware = {"cores": 2, "pci": [], "hugepages": "none"}
    values = {"image": "nas:debian.qcow2", "isos": ["a.iso"], "hardware": hardware}
    assert not refusal(accounts("ann"), "vm.create", **NEW_VM, **values, start_order=0)
    assert not refusal(accounts("ann"), "vm.create", **NEW_VM, image="debian/13")
    assert refusal(accounts("olga"), "vm.create", **NEW_VM)
    assert refusal(accounts("ann"), "vm.set", name="web", isos=["/dev/sda"])
    assert refusal(accounts("ann"), "vm.rename", name="web", new="7")


def test_a_clone_needs_roles_on_the_original_and_on_the_pool(accounts):
    ann = accounts("ann")
    assert not refusal(ann, "vm.clone", name="web", new_name="new", pool="shop")
    assert "on the guest" in refusal(ann, "vm.clone", name="payroll", new_name="new", pool="shop")
    assert "in the pool" in refusal(ann, "vm.clone", name="web", new_name="new", pool="office")


def test_a_privileged_container_can_only_be_operated(node, accounts):
    node.define_container("db", "lxc.idmap = u 0 0 65536\n")
    ann = accounts("ann")
    assert not refusal(ann, "container.start", name="db")
    assert "privileged" in refusal(ann, "container.exec", name="db", key="A" * 68)
    assert "privileged" in refusal(ann, "container.clone", name="db", new="new", pool="shop")


def test_a_name_without_a_kind_needs_the_role_on_both_guests(node, accounts):
    node.define_container("web")
    assert refusal(accounts("olga"), "guest.stop", name="web")
    assert refusal(accounts("olga"), "guest.stop", name="web", kind="container")
    assert not refusal(accounts("olga"), "guest.stop", name="web", kind="vm")


def test_a_vm_that_was_replaced_outside_slipway_has_no_pool_and_no_grants(node, accounts):
    node.define_vm("web")
    assert refusal(accounts("ann"), "vm.show", name="web")
    assert pool_of("vm-web") == ""
    create_pool("lab", "web")
    assert pool_of("vm-web") == "lab"
    assert refusal(accounts("vic"), "vm.show", name="web")


def test_an_operation_calls_others_with_the_role_on_its_guest_only_while_it_runs(accounts):
    seen = []

    def look(_request):
        seen.append((current_caller().role, call(current_caller(), "config.status.here").errors))
        return ""

    operation = replace(OPERATIONS["vm.suspend"], function=look, locate=look)
    with acting_as(accounts("olga")):
        router.call(operation, OPERATIONS["vm.suspend"].parse_request({"name": "web"}))
        assert current_caller().role is Role.ANYONE
    assert seen == [(Role.OPERATOR, ())] * 2


def test_a_member_gets_the_callers_own_roles_and_admits_the_call_again(accounts, monkeypatch):
    sent = []
    monkeypatch.setattr(router, "connect_to_node", lambda node: object())
    monkeypatch.setattr(router, "_send", lambda *arguments: sent.append(arguments[-1]))
    with acting_as(accounts("olga")):
        operation = OPERATIONS["vm.start"]
        router.submit(operation, operation.parse_request({"name": "web"}), "elsewhere")
    received = Call.model_validate_json(Call(caller=sent[0]).model_dump_json()).caller
    assert received == accounts("olga") and received.is_limited


def test_a_refusal_is_audited(accounts):
    with pytest.raises(SlipwayError):
        call(accounts("olga"), "vm.start", name="payroll")
    event = event_log.read_events(0, event_log.FOLDER)[-1]
    assert (event.kind, event.who) == ("failed", "olga") and "lacks the role" in event.what


def test_lists_have_only_a_limited_users_guests(accounts, monkeypatch):
    size = {"state": "stopped", "cores": 1, "memory_bytes": 0, "start_at_boot": False}
    names = (("machine", "web"), ("machine", "payroll"), ("container", "db"), ("container", "web"))
    guests = tuple(Guest(kind=kind, name=name, **size) for kind, name in names)
    monkeypatch.setattr(query, "list_guests", lambda: guests)
    assert call(accounts("olga"), "guest.list").guests == guests[::2]
    assert call(accounts("vic"), "guest.list").guests == guests[:1]
    assert call(accounts("watcher"), "guest.list").guests == guests
    assert [x.name for x in call(accounts("olga"), "pool.list")] == ["shop"]
    assert call(accounts("vic"), "pool.list") == ()
    assert [x.group for x in call(accounts("ann"), "acl.list")] == ["shop"]
    assert len(call(accounts("watcher"), "acl.list")) == 3


def test_a_limited_user_sees_and_cancels_only_own_tasks(accounts):
    tasks = {}
    for user in ("ann", "olga"):
        operation = OPERATIONS["vm.start"]
        task = runner.make_task(operation, operation.parse_request({"name": "web"}), accounts(user))
        TaskFiles(task.id).save(task.model_copy(update={"state": "succeeded"}))
        tasks[user] = task.id
    ann = accounts("ann")
    assert [task.id for task in call(ann, "task.list-local", last=1)] == [tasks["ann"]]
    assert call(ann, "task.log", id=tasks["ann"]).owner == "ann"
    for name in ("task.show", "task.log", "task.cancel"):
        with pytest.raises(SlipwayError) as raised:
            call(ann, name, id=tasks["olga"])
        assert raised.value.code == ErrorCode.FORBIDDEN
    assert len(call(accounts("watcher"), "task.list-local")) == 2
