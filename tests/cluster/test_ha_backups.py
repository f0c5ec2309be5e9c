"""An HA-managed VM is backed up while Pacemaker moves it, stops it, and recovers it."""

import pytest

from agent.backup.plan import SCRATCH_DIR
from tests.cluster.backup_writer import start_writer
from tests.cluster.ceph_steps import sh, wait
from tests.cluster.guests import Shell
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import wait_online
from tests.cluster.members import NAS, boot_with_share, read_json, start_hosts, wait_for_ha
from tests.image_lock import holding_write_lock
from tests.lab import writers
from tests.lab.scattering import Instant, check_disk

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.fixture(scope="module")
def web(lab):
    (share := lab.folder / "nas").mkdir()
    members = [boot_with_share(lab, number, share) for number in (1, 2, 3)]
    lab.form(members, kit := lab.kit(lab.nodes, ha=True))
    start_hosts(members)
    for node in members:
        sh(node, f"virsh pool-define-as nas dir --target {NAS}")
        sh(node, "virsh pool-autostart nas; virsh pool-start nas")
    made = start_writer(members[0], share)
    wait_until_kit_is_closed(members, kit)
    made.slipway("ha group create pair node1=1 node2=1 --restricted")
    made.slipway("ha add web --group pair")
    wait_for_ha(made.node, "web", "node1")
    return made


def follow(lab, web, number):
    web.node = lab.nodes[number]
    wait_for_ha(web.node, "web", web.node.name)


def finish(web, task):
    web.release_backup()
    web.node.run(["slipway", "task", "log", task, "--follow"], check=False)
    return read_json(web.node, "task", "show", task)["state"]


def test_a_second_backup_is_incremental(web):
    web.back_up(incremental=False)
    web.back_up(incremental=True)


def test_a_move_waits_for_the_backup(lab, web):
    before, task = web.wait_for_number(), web.hold_backup()
    instant = Instant(before, web.wait_for_number(), web.size)
    sh(web.node, "crm_standby --node node1 --update on")
    wait(web.node, "pgrep -f '[m]igrate_to'")
    assert finish(web, task) == "succeeded"
    web.backups[web.list_backups()[-1]] = instant
    follow(lab, web, 2)
    sh(web.node, "crm_standby --node node1 --delete")
    assert writers.starts([Shell(node) for node in lab.nodes.values()], "web") == [1]


def test_a_stop_fails_the_backup(lab, web):
    task = web.hold_backup()
    sh(web.node, "pcs resource restart vm-web")
    assert finish(web, task) == "failed"
    assert web.list_backups() == [*web.backups]
    web.node = next(node for node in lab.nodes.values() if writers.running(Shell(node)))
    assert writers.starts([Shell(node) for node in lab.nodes.values()], "web") == [2]


def test_a_power_cut_in_a_backup_leaves_nothing(lab, web):
    failed = web.node
    web.hold_backup()
    assert sh(failed, f"ls -A {SCRATCH_DIR}")
    survivor = lab.nodes[3 - failed.number]
    with holding_write_lock(web.base.with_suffix(".qcow2")):
        failed.power_off()
        wait(survivor, "test $(grep -c 'Failed to get' /var/log/libvirt/qemu/web.log) -gt 2")
    follow(lab, web, survivor.number)
    web.back_up(incremental=False)
    failed.boot()
    wait_online(failed, {node.name for node in lab.nodes.values()})
    assert not sh(failed, f"ls -A {SCRATCH_DIR}")


def test_each_backup_restores_its_instant(lab, web):
    assert web.list_backups() == [*web.backups] and len(web.backups) == 4
    for time in web.backups:
        web.check_restore(lab.nodes[3], time, web.base.parent)


def test_the_vm_stays_under_ha_when_a_backup_replaces_it(lab, web):
    time, third = min(web.backups), lab.nodes[3]
    sh(third, f"slipway vm stop web && slipway backup replace web --from vault --time {time} --yes")
    check_disk(web.base.parent / "web-vda.qcow2", web.base, web.backups[time])
    assert [each["group"] for each in read_json(third, "ha", "list")["guests"]] == ["pair"]
    sh(third, "slipway vm start web")
    (home,) = (node for node in lab.nodes.values() if writers.running(Shell(node)))
    sh(third, f"slipway vm migrate web node{3 - home.number}")
    follow(lab, web, 3 - home.number)


def test_a_vm_without_its_disk_has_failed_until_it_is_started_again(lab, web):
    disk, third = web.base.parent / "web-vda.qcow2", lab.nodes[3]
    sh(third, "slipway vm stop web --force")
    away = disk.rename(disk.with_suffix(".away"))
    sh(third, "pcs resource enable vm-web; crm_resource --wait")
    assert "Stopped" in sh(third, "pcs resource status vm-web")
    assert [each["state"] for each in read_json(third, "ha", "list")["guests"]] == ["failed"]
    away.rename(disk)
    sh(third, "slipway vm start web")
    assert [each["state"] for each in read_json(third, "ha", "list")["guests"]] == ["started"]
