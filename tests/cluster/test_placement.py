"""Rules and balancing on three members, while VMs number their writes. The tests are steps."""

import pytest

from agent.ha.memory import OTHER_MEMORY
from tests.cluster.ceph import refuse
from tests.cluster.ceph_steps import sh, wait
from tests.cluster.forms import has, lacks, submit_in_new_session, use
from tests.cluster.guests import Shell, start_bridge
from tests.cluster.kits import wait_until_kit_is_closed
from tests.cluster.laboratory import leader, wait_online
from tests.cluster.members import (
    NAS,
    boot_with_share,
    paused,
    read_json,
    running,
    start_hosts,
    wait_for_ha,
    wait_for_owner,
)
from tests.lab import writers

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
# With the MiB of each. By free RAM alone, Pacemaker would put db1 beside db2.
GUESTS = {"db1": (1, 256), "db2": (2, 256), "web1": (3, 512), "web2": (3, 512)}
PYTHON = "import sys; sys.path.insert(0, '/usr/lib/slipway')\n"
# Lets a small imbalance count, and pretends that it has lasted.
HURRY = """from agent.ha.placement import automatic
from agent.lifecycle.balancing.automatic import reconcile_balance
automatic.LASTING, automatic.MIN_DIFFERENCE = 0, 0.005
reconcile_balance()"""
# Pretends that Pacemaker is still busy.
DELAY = """from agent.cluster.pacemaker import controller
controller.is_idle, controller.report_note = lambda _, x=[True, False]: x.pop(), print
controller.wait_for_failover()"""
# Treats three nodes as a large cluster.
NARROW = """from agent.cluster.snapshot import ClusterSnapshot
from agent.ha.placement import constraints, enforcement
constraints.CANDIDATES, constraints.MANY_PROBES = 1, 0
assert not enforcement.reconcile_constraints(sys.argv[1], ClusterSnapshot())"""


@pytest.fixture(scope="module")
def members(lab):
    (nas := lab.folder / "nas").mkdir()
    made = [boot_with_share(lab, number, nas) for number in (1, 2, 3)]
    lab.form(made, kit := lab.kit(lab.nodes, ha=True))
    start_hosts(made)
    for node in made:
        start_bridge(node)
        sh(node, f"virsh pool-define-as nas dir --target {NAS}; virsh pool-autostart nas")
        sh(node, "virsh pool-start nas; systemctl enable --now slipway-api.socket")
    for name, (number, size) in GUESTS.items():
        writers.make_disk(nas / name)
        writers.define_machine(Shell(lab.nodes[number]), name, writers.in_file(f"{NAS}/{name}"))
        sh(lab.nodes[number], f"virsh setmaxmem {name} {size}M --config; virsh start {name}")
    wait_until_kit_is_closed(made, kit)
    for name in ("db1", "db2", "web1"):
        sh(made[0], f"slipway ha add {name}")
    return made


def count_starts(members):
    """Each VM writes on, and none has lost or repeated a write."""
    found = [writers.next_write(list(map(Shell, members)), name) for name in GUESTS]
    assert all(each.numbers == sorted(set(each.numbers)) for each in found)
    assert sorted(name for node in members for name in running(node)) == list(GUESTS)
    return [each.starts for each in found]


def find_controller(members):
    sh(members[0], "crm_resource --wait")
    return next(node for node in members if node.name == leader(members[0]))


def test_rules_hold_at_creation_and_migration_and_follow_a_rename(members):
    first = members[0]
    sh(first, "slipway ha rule create db apart db1 db2 db3 db4")
    assert "kept apart" in refuse(first, "ha", "rule", "create", "near", "together", "db1", "db2")
    assert "apart from db2" in refuse(first, "migrate", "db1", "node2")
    small = ("--memory=64M", "--disk=8M", "--no-start", "--no-kvm")
    sh(first, f"slipway vm create db3 {' '.join(small)}")
    assert "cannot be created on node1" in refuse(first, "vm", "create", "db4", *small)
    wait_for_owner(first, "db3", "node3")
    sh(first, "slipway vm rename db3 spare")
    assert read_json(first, "ha", "rule", "show", "db")["guests"] == ["db1", "db2", "db4", "spare"]
    assert "apart from spare" in refuse(first, "maintenance", "on", "node1")
    wait(first, "slipway problems | grep 'not all HA-managed guests would fit'")
    wait(first, f"attrd_updater --query --all --name {OTHER_MEMORY} | grep 'node3.*{512 << 20}'")
    sh(first, "slipway vm delete spare --yes")
    wait(first, "slipway cluster placement | grep 'All HA-managed guests would fit'")


def test_guests_stay_apart_in_a_drain(members):
    sh(members[1], "slipway maintenance on node1")
    wait_for_ha(members[1], "db1", "node3")
    sh(members[1], "slipway maintenance off node1")
    wait_for_ha(members[1], "db1", "node1")
    wait(members[1], "! cibadmin -Q -o configuration | grep 'slipway-moved-\\|cli-prefer'")
    assert count_starts(members) == [1, 1, 1, 1]


def test_guests_stay_apart_in_a_failover(members):
    first, second, _ = members
    first.power_off()
    wait_for_ha(second, "db1", "node3")
    assert running(second) == ["db2"]
    assert "Waiting for the failover" in second.run(["python3", "-c", PYTHON + DELAY]).stdout
    first.boot()
    wait_online(second, {node.name for node in members})
    assert count_starts(members) == [2, 1, 1, 1]


def test_the_emptied_node_is_filled_again(members):
    first, second, third = members
    wait(second, "slipway cluster balance --dry-run | grep 'from node3 to node1'")
    assert running(first) == []
    sh(second, "slipway cluster balance")
    assert running(first) and len(running(third)) < 3
    assert count_starts(members) == [2, 1, 1, 1]
    assert not read_json(first, "cluster", "placement")["violations"]


def test_the_automatic_mode_corrects_a_violation_that_was_an_alert(lab, members):
    first, pair = members[0], max(map(running, members), key=len)[:2]
    rules, mode = "slipway ha rule list", "slipway cluster placement"
    sh(first, f"slipway ha rule create far apart {' '.join(pair)}")
    wait(first, "slipway problems | grep 'the rule far keeps'")
    find_controller(members).run(["python3", "-c", PYTHON + HURRY])
    wait(first, f"{rules} | grep 'far.*holds'; ! slipway task list | grep running")
    neighbours = {f"guests__{name}": True for name in max(map(running, members), key=len)}
    submit_in_new_session(
        lab,
        first,
        "cluster/placement",
        use("placement-rule-far edit", has(rules, "preference"), strict=False),
        use("placement-rule-far delete", lacks(rules, "far")),
        use("placement-rules-add", has(rules, "violated"), name="next", **neighbours),
        use("balance-automatic", has(mode, "balancing is on")),
        use("balance-now", lacks(rules, "violated")),
    )
    wait(first, "! slipway task list | grep running")
    sh(find_controller(members), "slipway reconcile run balance")
    assert count_starts(members) == [2, 1, 1, 1]


def test_a_guest_with_candidates_survives_the_loss_of_all_history_and_moves(members):
    sh(members[0], "slipway ha rule delete next")
    node, probes = find_controller(members), "cibadmin -Q | grep -c 'lrm_resource id=.vm-web1'"
    with paused(node, "guests"):
        for _ in ("candidates", "history", "remaining history"):
            find_controller(members).run(["python3", "-c", PYTHON + NARROW, node.name])
        wait(node, f"test $({probes}) -eq 1")
        sh(node, "crm_resource --refresh; crm_resource --wait")
        wait(node, f"test $({probes}) -eq 1")
        target = next(each for each in members if "web1" not in running(each))
        sh(node, f"slipway migrate web1 {target.name}")
    assert "web1" in running(target) and count_starts(members) == [2, 1, 1, 1]
