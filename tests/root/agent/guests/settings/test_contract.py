"""VMs and containers behave alike, through each family of commands and through the API."""

import os

import pytest

from agent.__main__ import main
from agent.api import steps
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.errors import SlipwayError
from agent.core.files import write_atomically
from agent.core.process import run
from agent.core.wait import Backoff
from agent.guest_model.lxc.model import container_dir
from agent.guests import shutdown
from agent.guests.driver import load_driver
from agent.guests.settings import events, kept
from agent.guests.settings.reconcile import reconcile_identities
from agent.monitoring.cache import mark_change
from agent.monitoring.overview.model import NodeReport, Overview, ReportSection
from agent.monitoring.overview.problems.names import evaluate_names
from agent.node.guest_lock import GuestBusy, lock_guest, lock_guests
from agent.runtime.tasks import runner
from agent.storage.images import POOL_PATH
from tests.root.agent.guests.container.real_node import DISKS, make_name
from tests.root.agent.guests.settings.guests import (
    ANN,
    back_up,
    call,
    clone,
    create,
    delete,
    list_backed_up,
    protect,
    read_access,
    read_identity,
    read_jobs,
    read_ports,
)
from tests.unit.agent.guests.vm.volumes import vms
from tests.unit.agent.own_node import define

pytestmark = pytest.mark.usefixtures("node")
WEB, SHOP = make_name("web"), make_name("shop")
OTHER = {"vm": "container", "container": "vm"}
TYPES, NAME_KEYS = {"vm": "qemu", "container": "lxc"}, {"vm": "name", "container": "hostname"}
API_VALUES = {
    "vm": {"memory": 64, "kvm": 0, "scsi0": "local:0.001"},
    "container": {"ostemplate": "local:vztmpl/tiny.tar", "rootfs": "local:0.0625"},
}


@pytest.fixture(params=["vm", "container"])
def kind(request):
    return request.param


class Commands:
    """`slipway guest`, or the kind's own commands. Both name the guest by its number."""

    def __init__(self, kind, family):
        self.kind, self.family = kind, family

    def start(self):
        return main([self.family, "start", "7100"]) == 0

    def stop(self):
        return main([self.family, "stop", "7100", "--force"]) == 0

    def rename(self, name):
        assert main([self.kind, "rename", "7100", name]) == 0

    def delete(self):
        assert main([self.kind, "delete", "7100"]) == 0

    def replace(self):
        assert main(["backup", "replace", "7100", "--from", "local"]) == 0


class Routes:
    def __init__(self, kind, api, vmid=7100):
        self.kind, self.api, self.vmid = kind, api, vmid
        self.root = f"/nodes/node1/{TYPES[kind]}"
        self.path = f"{self.root}/{vmid}"

    def create(self, name, **values):
        values |= {"vmid": self.vmid, NAME_KEYS[self.kind]: name}
        self.api.finish(self.api.post(self.root, API_VALUES[self.kind] | values))
        return self

    def _succeeds(self, answer):
        return answer.status == 200 and self.api.exit_status(answer) == "OK"

    def start(self):
        return self._succeeds(self.api.post(f"{self.path}/status/start"))

    def stop(self):
        return self._succeeds(self.api.post(f"{self.path}/status/stop"))

    def rename(self, name):
        assert self.api.put(f"{self.path}/config", {NAME_KEYS[self.kind]: name}).data is None

    def delete(self):
        self.api.finish(self.api.delete(self.path, purge=1))

    def replace(self, **values):
        content = self.api.get("/nodes/node1/storage/local/content", content="backup").data
        archive = content[-1]["volid"]
        values |= (
            {"archive": archive} if self.kind == "vm" else {"ostemplate": archive, "restore": 1}
        )
        self.api.finish(self.api.post(self.root, values, vmid=self.vmid, force=1))

    def read_name(self):
        name = self.api.get(f"{self.path}/config").data[NAME_KEYS[self.kind]]
        rows = self.api.get("/cluster/resources", type="vm").data
        assert [row["name"] for row in rows if row["vmid"] == self.vmid] == [name]
        return name


def make_front_end(family, kind, api):
    return Routes(kind, api) if family == "api" else Commands(kind, family.replace("own", kind))


def list_names():
    return {each.number: each.name for each in call("guest.numbers")}


@pytest.mark.parametrize("family", ["guest", "own", "api"])
def test_a_guest_starts_and_stops_but_a_template_does_not(kind, family, api):
    front, driver = make_front_end(family, kind, api), load_driver(kind)
    create(kind, WEB, number=7100)
    assert front.start() and driver.read_state(WEB) == "running"
    # Clients of the API expect an error for a guest that has the state already.
    assert front.start() == (family != "api")
    assert front.stop() and driver.read_state(WEB) == "stopped"
    assert front.stop() or family == "api"
    call(f"{kind}.template", name=WEB)
    assert not front.start() and driver.read_state(WEB) == "stopped"


@pytest.mark.parametrize("family", ["guest", "own", "api", "boot"])
def test_every_start_of_a_container_has_its_guards(family, api, tmp_path):
    def boot():
        write_atomically(tmp_path / f"ran/container-{WEB}", "")
        try:
            shutdown.start_previously_running_guests(tmp_path / "ran", Backoff(0, 0, 0))
        except SlipwayError:
            return False
        return True

    start = boot if family == "boot" else make_front_end(family, "container", api).start
    create("container", WEB, number=7100)
    (marker := container_dir(WEB) / "renaming").write_text(SHOP)
    assert not start()
    marker.unlink()
    (disk,) = DISKS.glob(f"*{WEB}")
    disk.rename(f"{disk}+old")
    assert start() and load_driver("container").read_state(WEB) == "running"


def test_no_guest_takes_the_name_of_the_other_kind(kind):
    create(OTHER[kind], WEB)
    create(kind, SHOP)
    back_up(SHOP)
    for attempt in (
        lambda: create(kind, WEB),
        lambda: clone(kind, SHOP, WEB),
        lambda: call(f"{kind}.rename", name=SHOP, new=WEB),
        lambda: call("backup.restore", guest=SHOP, target="local", name=WEB),
    ):
        with pytest.raises(SlipwayError, match="already exists"):
            attempt()


def test_guests_that_share_a_name_are_both_backed_up_and_an_alert():
    create("container", WEB)
    vms.make(WEB)
    protect(WEB)
    call("backup.schedule", name="typo", calendar="daily", target="local", guests=["wbe"])
    call("backup.run", all=True, target="local")
    assert {x.parent.name for x in POOL_PATH.glob(f"backup/*/{WEB}")} == {"vm", "container"}
    assert [row.age is not None for row in call("backup.status").guests] == [True, True]
    report = NodeReport(
        parts={"names": ReportSection(value=call("guest.name-problems").model_dump())}
    )
    found = Overview.model_construct(nodes={"node1": report, "node2": report})
    assert [x.name for x in evaluate_names(found)] == [f"guest/{WEB}/name", "schedule/typo/guests"]
    with pytest.raises(SlipwayError, match="a VM and a container"):
        call("backup.replace", guest=WEB, target="local")
    call("container.rename", name=WEB, new=SHOP)
    assert read_ports(WEB) == read_ports(SHOP) == [22]
    assert call("guest.name-problems").shared == ()


@pytest.mark.parametrize("family", ["own", "api"])
def test_the_settings_and_backups_follow_a_guest_and_end_with_it(kind, family, api):
    front = make_front_end(family, kind, api)
    create(kind, WEB, number=7100, pool="shop")
    protect(WEB)
    call("acl.grant", role="viewer", users=["vic"], guest=WEB)
    back_up(WEB)
    identity = read_identity(kind, WEB)
    for step in (lambda: front.rename(SHOP), front.replace):
        step()
        assert list_names() == {7100: SHOP} and read_identity(kind, SHOP) == identity
        assert (read_ports(SHOP), read_jobs(SHOP)) == ([22], ["job-22"])
        assert read_access(kind, SHOP) == ("shop", True) and list_backed_up() == {SHOP: True}
        assert (read_ports(WEB), read_jobs(WEB), kept.list_kept(ClusterSnapshot())) == ([], [], [])
    assert api.get("/cluster/backup/job-22").data["vmid"] == "7100"
    front.delete()
    create(kind, SHOP)
    assert (read_ports(SHOP), read_jobs(SHOP), read_access(kind, SHOP)) == ([], [], ("", False))


def test_a_namesakes_backup_neither_counts_nor_replaces_a_guest_unasked(kind):
    call("backup.schedule", name="all", calendar="daily", target="local")
    create(kind, WEB)
    back_up(WEB)
    first = read_identity(kind, WEB)
    delete(kind, WEB)
    create(kind, WEB)
    assert list_backed_up() == {WEB: False}
    with pytest.raises(SlipwayError, match="no backup"):
        call("backup.replace", guest=WEB, target="local")
    second = read_identity(kind, WEB)
    (backup,) = call("backup.list", target="local")
    call("backup.replace", guest=WEB, target="local", time=backup.time)
    assert read_identity(kind, WEB) == second != first


def test_a_restore_beside_its_renamed_guest_is_a_copy(kind):
    create(kind, WEB)
    back_up(WEB)
    call(f"{kind}.rename", name=WEB, new=SHOP)
    call("backup.restore", guest=WEB, target="local")
    call("backup.restore", guest=SHOP, target="local", name="copy")
    assert len({read_identity(kind, name) for name in (WEB, SHOP, "copy")}) == 3


def test_a_pools_user_neither_takes_nor_sheds_rules(kind, api):
    ann = Routes(kind, api.as_caller(ANN)).create(SHOP, pool="shop")
    create(kind, WEB)
    protect(WEB)
    back_up(WEB)
    delete(kind, WEB)
    for name in (WEB, SHOP):
        ann.rename(name)
        assert read_ports(name) == read_jobs(name) == []
    call("backup.restore", guest=WEB, target="local")
    assert (read_ports(WEB), read_jobs(WEB)) == ([22], ["job-22"])

    protect("planned", 80)
    with pytest.raises(SlipwayError, match="is reserved"):
        call(f"{kind}.rename", ANN, name=SHOP, new="planned")
    with pytest.raises(SlipwayError, match="is reserved"):
        create(kind, "planned", ANN, pool="shop")
    create(kind, "planned")
    assert read_ports("planned") == [80]

    protect(SHOP, 443)
    back_up(SHOP)
    ann.replace(**{NAME_KEYS[kind]: "free"})
    assert (read_ports("free"), read_jobs("free")) == ([443], ["job-443"])


def test_a_clone_in_a_pool_gets_the_pools_rules(kind):
    rule = ["firewall", "rule", "add", "accept", "--protocol=tcp", "--ports=8080", "--pool=shop"]
    assert main(["firewall", "pool", "shop", "--policy-out=drop"]) == main(rule) == 0
    create(kind, WEB, ANN, pool="shop")
    protect(WEB)
    clone(kind, WEB, SHOP, ANN, pool="shop")
    assert (read_ports(WEB), read_ports(SHOP), read_jobs(SHOP)) == ([8080, 22], [8080], [])
    assert read_identity(kind, WEB) != read_identity(kind, SHOP)
    back_up(SHOP)
    delete(kind, SHOP, ANN)
    call("backup.restore", guest=SHOP, target="local")
    assert read_ports(SHOP) == [8080]


def test_for_clients_a_name_can_always_change_and_need_not_be_unique(kind, api):
    first, second = (Routes(kind, api, vmid).create(WEB) for vmid in (7100, 7101))
    api.finish(api.post(f"{first.path}/clone", {NAME_KEYS[kind]: WEB}, newid=7102))
    assert {x.read_name() for x in (first, second, Routes(kind, api, 7102))} == {WEB}
    assert list_names() == {7100: WEB, 7101: f"{WEB}-7101", 7102: f"{WEB}-7102"}
    assert first.start()
    first.rename(SHOP)
    assert first.read_name() == SHOP and list_names()[7100] == WEB
    call(f"{kind}.rename", name=f"{WEB}-7101", new="other")
    mark_change()
    assert second.read_name() == "other"


def test_a_vmid_is_reserved_before_its_task_begins(kind, api, monkeypatch):
    source, pending = Routes(kind, api).create(WEB), []
    monkeypatch.setattr(runner, "needs_own_unit", lambda *_, **__: True)
    monkeypatch.setattr(runner, "start_task", lambda _run, request, *_: pending.append(request))
    for _ in range(2):
        assert api.post(f"{source.path}/clone", newid=api.get("/cluster/nextid").data).data
    assert "already exists" in api.post(f"{source.path}/clone", newid=101).message
    monkeypatch.setattr(runner, "needs_own_unit", lambda *_, **__: False)
    for request in pending:
        steps.run_steps(request)
    assert list_names().keys() == {100, 101, 7100}


def test_a_template_is_cloned_while_another_clone_reads_it():
    create("vm", WEB)
    call("vm.template", name=WEB)
    with lock_guests([WEB], "vm clone", shared=[WEB]):
        clone("vm", WEB, "one")
        with pytest.raises(GuestBusy), lock_guest(WEB, "vm delete", timeout=0):
            pass
    assert set(list_names().values()) == {WEB, "one"}


def test_the_settings_follow_a_vm_that_virsh_renames():
    define(WEB)
    protect(WEB)
    call("pool.set", name="shop", add=[WEB])
    reconcile_identities()
    run(["virsh", "domrename", WEB, SHOP])
    assert reconcile_identities() == []
    assert (read_ports(SHOP), read_jobs(SHOP), read_ports(WEB)) == ([22], ["job-22"], [])
    assert read_access("vm", SHOP) == ("shop", False)


def test_a_vm_that_virsh_gives_a_containers_name_for_a_while_keeps_its_settings():
    define(WEB)
    create("container", SHOP)
    protect(WEB)
    protect(SHOP, 443)
    for old, new in ((WEB, SHOP), (SHOP, WEB)):
        reconcile_identities()
        run(["virsh", "domrename", old, new])
    reconcile_identities()
    assert (read_ports(WEB), read_jobs(WEB)) == ([22], ["job-22"])
    assert (read_ports(SHOP), read_jobs(SHOP)) == ([443], ["job-443"])


def test_a_rename_that_is_killed_or_cannot_move_a_setting_is_finished_later(kind, monkeypatch):
    create(kind, WEB, pool="shop")
    protect(WEB)
    if not (child := os.fork()):
        monkeypatch.setattr(events.attachment, "settle", lambda *_: os._exit(0))
        call(f"{kind}.rename", name=WEB, new=SHOP)
        os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    assert (read_ports(SHOP), read_access(kind, SHOP)) == ([22], ("", False))
    with (
        monkeypatch.context() as patched,
        pytest.raises(SlipwayError, match="has not got its pool"),
    ):
        patched.setattr("agent.access.handlers.change_access", lambda *_: open("/dev/full/x"))
        reconcile_identities()
    call("firewall.remove", level="guest", name=SHOP)
    reconcile_identities()
    assert read_access(kind, SHOP) == ("shop", False)
    assert read_ports(WEB) == read_ports(SHOP) == kept.list_kept(ClusterSnapshot()) == []


def test_an_older_container_keeps_its_identity_when_its_address_changes():
    call("backup.schedule", name="all", calendar="daily", target="local")
    create("container", WEB, mac="02:00:00:00:00:01")
    config = container_dir(WEB) / "config"
    config.write_text(config.read_text().replace("slipway-identity", "no record"))
    back_up(WEB)
    call("container.nic.set", name=WEB, nic="net0", mac="02:00:00:00:00:02")
    call("container.rename", name=WEB, new=SHOP)
    create("container", WEB, mac="02:00:00:00:00:01")
    assert list_backed_up() == {SHOP: True, WEB: False}
    # Older containers may share a MAC address.
    create("container", "third", mac="02:00:00:00:00:01")
    config = container_dir("third") / "config"
    config.write_text(config.read_text().replace("slipway-identity", "no record"))
    assert list_backed_up()["third"] is False
