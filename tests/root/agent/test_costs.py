"""Limits the programs, the CIB's reads and writes, and libvirt's connections of common commands."""

from functools import partial
from pathlib import Path

import pytest

from agent.cluster import status
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.process import ENVIRONMENT, run
from agent.guest_model.lxc.model import container_dir
from agent.guests import power
from agent.ha import query
from agent.node import config, hypervisor
from agent.ownership import start_guard
from tests.root.agent.counted_member import STAND_INS, Cost, counted_member
from tests.root.agent.guests.container import real_node
from tests.unit.agent.own_node import stand_in

CREATE = "vm create {} --disk 1G --memory 128M --no-kvm --node node1"


@pytest.fixture(scope="module")
def layers(tmp_path_factory):
    return tmp_path_factory.mktemp("member")


@pytest.fixture(scope="module")
def member(layers):
    with counted_member(layers) as made:
        # The first write in a membership also raises the CIB's epoch.
        made.run(CREATE.format("first"))
        yield made


def test_a_vms_life(member):
    change = partial(Cost, reads=1, writes=1, connections=1)
    member.check(CREATE.format("own"), change(7))
    member.check("vm show own", Cost(0, connections=1))
    member.check("vm set own --memory 192M", change(6))
    member.check("vm snapshot own first", change(11))
    member.check("vm clone own copy", change(9))
    member.check("vm rename copy other", change(9, writes=2))
    member.check("vm delete own", change(10))


def test_a_vms_power(member):
    member.run(CREATE.format("power"))
    member.run("vm nic remove power net0")
    member.check("vm start power", Cost(2, reads=1, connections=1))
    member.check("vm stop power --force", Cost(2, reads=1, connections=1))


def test_a_vms_chosen_number_adds_two_writes(member):
    line = CREATE.format("numbered") + " --number 500"
    member.check(line, Cost(14, reads=2, writes=3, connections=1))


def test_the_list_of_backups(member, capsys):
    for guest in ("first", "gone", "lost"):
        for time in ("20260101T010000Z", "20260102T010000Z"):
            Path("/var/lib/libvirt/images/backup/vm", guest, time).mkdir(parents=True)
    member.check("backup list --from local", Cost(2, reads=1, connections=1))
    assert capsys.readouterr().out.count("lost") == 2


@pytest.fixture
def box(member, layers, tmp_path, monkeypatch):
    """The name for a container, which the member can now have."""
    real_node.omit_host_features(monkeypatch)
    with real_node.room_for_containers(tmp_path, layers):
        yield real_node.make_name("box")
    config.PATH.unlink()


def test_a_containers_life(member, box):
    member.check(
        f"container create {box} --template tiny --disk 64M --node node1",
        Cost(14, reads=2, writes=1),
    )
    member.check("container list", Cost(1))
    member.check(f"container set {box} --tags web", Cost(9, reads=1, writes=1))
    member.check(f"container snapshot {box} first", Cost(10, reads=1, writes=1))
    member.check(f"container clone {box} {box}-copy", Cost(20, reads=2, writes=1))
    member.check(f"container delete {box}-copy", Cost(17, reads=1, writes=1))

    # From here on, LXC's hook refuses each start for which it asks `slipway`.
    Path("/usr/bin/slipway").write_text("#!/bin/sh\nexit 1\n")
    source = container_dir(box) / "config"
    source.write_text(f"{source.read_text()}lxc.hook.pre-start = /usr/lib/slipway/lxc-start-hook\n")
    member.check(f"container start {box}", Cost(4, reads=1))
    member.check(f"container stop {box} --force", Cost(3, reads=1))
    # A killed command leaves its file, but not its lock.
    (start_guard.AUTHORIZED_DIR / box).write_text(f"{source}\n")
    assert run(["lxc-start", "--name", box], check=False).status == 1


def test_the_firewalls_rules(member):
    member.run("firewall guest first --enabled")
    member.run("firewall enable")
    member.run("firewall confirm")
    member.check(
        "firewall rule add --guest first accept --protocol tcp --ports 80",
        Cost(9, reads=1, writes=1),
    )
    member.check("firewall rule remove --guest first 1", Cost(9, reads=1, writes=1))


@pytest.fixture
def pacemaker(member, monkeypatch):
    """HA is on, and the real crm_mon reports what crm_simulate has done."""
    monkeypatch.setattr(status, "read_fencing_obstacle", lambda _cluster: None)
    monkeypatch.setattr(query, "read_storage_kinds", dict)
    stand_in("stonith_admin", "echo '<pacemaker-result/>'")
    stand_in("crm_mon", 'exec /usr/sbin/crm_mon "$@"')
    run(["crm_attribute", "--name", "stonith-enabled", "--update", "false"])
    # A refresh needs Pacemaker's controller.
    stand_in("crm_resource", '[ "$1" = --refresh ] || exec /usr/sbin/crm_resource "$@"')
    live = ENVIRONMENT["CIB_file"]
    yield [
        "crm_simulate",
        "--xml-file",
        live,
        "--node-up=node1",
        "--simulate",
        "--save-output",
        live,
    ]
    stand_in("crm_mon", STAND_INS["crm_mon"])


def test_a_vm_under_ha(member, pacemaker):
    member.run(CREATE.format("kept").replace("1G", "none"))
    member.check("ha add kept --stopped", Cost(11, reads=4, writes=1, connections=1))
    assert "kept" not in hypervisor.list_persistent_vms()
    member.check("guest start kept", Cost(7, reads=4, writes=1))
    run(pacemaker)
    assert query.read_placement("vm-kept", ClusterSnapshot()).state == "started"
    # Unlike `guest start`, this waits until Pacemaker reports the start.
    power.start("vm", "kept", ClusterSnapshot(), dry_run=False)
    member.check("guest stop kept", Cost(6, reads=3, writes=1, connections=1))
    run(pacemaker)
    member.check("cluster status", Cost(4, reads=2))
    member.check("ha list", Cost(4, reads=2))
    member.check("ha remove kept", Cost(30, reads=9, writes=6, connections=1))
    assert "kept" in hypervisor.list_persistent_vms()
