"""The lock of a shared volume group in a real cluster, with real LVM on a loop device."""

from __future__ import annotations

import os
from concurrent.futures import ThreadPoolExecutor

import pytest

from agent.core.process import run
from image.tryout.wait import wait_until

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

WWID = "36001405a1b2c3d4e5f60718293a4b5c6"
LUN = f"/dev/disk/by-id/dm-uuid-mpath-{WWID}"
# Nodes in namespaces have no device-mapper, so the volumes are created but not activated.
PREPARE = f"""
mkdir -p /dev/disk/by-id; [ -e "$1" ] || mknod "$1" b "$2" "$3"; ln -s "$1" {LUN}
echo 'global {{ activation = 0 }} devices {{ obtain_device_list_from_udev = 0 }}' \
    >/etc/lvm/lvmlocal.conf
"""
IMPORTS = f"""
import pathlib, signal, sys
sys.path.insert(0, "/usr/lib/slipway")
from agent.core.command_plan import run_plan
from agent.storage.locks import cluster
from agent.storage.model import SharedLvm
from agent.storage.volumes.shared_lvm import SharedLvmVolume
luns = SharedLvm(volume_group="san", wwids=["{WWID}"])
"""
CREATE = f"""{IMPORTS}
cluster.WAIT_SECONDS = float(sys.argv[1])
for name in sys.argv[2:]:
    volume = SharedLvmVolume(storage="san", name=name, group="san", luns=luns)
    run_plan(volume.plan_allocate(1)[:1])
"""
HOLD = f"""{IMPORTS}
with cluster.lock_volume_group("san"):
    signal.pause()
"""


@pytest.fixture(scope="module")
def members(lab):
    image = lab.folder / "lun.img"
    image.touch()
    os.truncate(image, 256 << 20)
    device = run(["losetup", "--find", "--show", image]).stdout.strip()
    try:
        numbers = (1, 2, 3)
        nodes = [lab.machine(number) for number in numbers]
        lab.form(nodes, lab.kit(numbers, ha=True))
        number = os.stat(device).st_rdev
        for node in nodes:
            node.run(["sh", "-ec", PREPARE, "sh", device, *map(str, divmod(number, 256))])
        nodes[0].run(["vgcreate", "--devices", LUN, "--setautoactivation", "n", "san", LUN])
        yield nodes
    finally:
        run(["losetup", "--detach", device])


def create(node, *names, seconds=180, check=True):
    return node.run(["python3", "-c", CREATE, str(seconds), *names], check=check, timeout=600)


def list_volumes(node):
    return node.run(["lvs", "--devices", LUN, "--noheadings", "-o", "lv_name"]).stdout.split()


def hold_lock(node):
    node.run(["systemd-run", "--collect", "--unit=holder", "python3", "-c", HOLD])

    def is_held():
        return "lvm-lock-san" in node.run(["cibadmin", "--query"]).stdout or None

    wait_until(is_held, 120, "the lock", where=node.name)


def test_two_nodes_that_create_30_volumes_at_once_end_with_30(members):
    names = [f"disk{number}" for number in range(30)]
    with ThreadPoolExecutor(4) as pool:
        list(pool.map(lambda start: create(members[start % 2], *names[start::4]), range(4)))
    assert sorted(list_volumes(members[2])) == sorted(names)


def test_a_stalled_holder_keeps_the_lock_and_a_killed_one_loses_it(members):
    first, second, _ = members
    hold_lock(second)
    refused = create(first, "late", seconds=12, check=False)
    assert refused.status and f"is locked by {second.name}" in refused.stderr
    second.run(["systemctl", "kill", "--signal=KILL", "holder"])
    create(first, "late")
    assert "late" in list_volumes(second)


def test_an_administrator_can_confirm_that_the_holder_is_off(members):
    # Without resources, Pacemaker fences no node.
    first, _, third = members
    hold_lock(third)
    third.power_off()
    assert create(first, "confirmed", seconds=20, check=False).status
    first.run(["pcs", "stonith", "confirm", third.name, "--force"])
    create(first, "confirmed")
    third.boot()

    def has_joined():
        status = first.run(["crm_mon", "--one-shot"]).stdout
        return "Online: [ node1 node2 node3 ]" in status or None

    wait_until(has_joined, 400, "the node's return", where=third.name, interval=3)


def test_the_lock_of_a_lost_node_is_broken_only_after_its_fencing(members):
    first, second, _ = members
    first.run(["pcs", "resource", "create", "probe", "ocf:pacemaker:Dummy"])
    hold_lock(second)
    second.power_off()
    create(first, "after-fencing")
    history = first.run(["crm_mon", "--one-shot", "--output-as=xml"]).stdout
    events = [line for line in history.splitlines() if "<fence_event" in line]
    assert any(f'target="{second.name}"' in x and 'status="success"' in x for x in events)
