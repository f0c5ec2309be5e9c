"""The answer and the plan of a member with further disks."""

from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.cluster_samples import TWO_LINKS
from tests.unit.installer.plan.kit_samples import form
from tests.unit.installer.plan.network.machines import nic
from tests.unit.installer.plan.storage.machines import disk, machine

ENTRY = {"layout": "ceph", "disk-list": ["sdb"]}
TANK = {"name": "tank", "layout": "zfs", "disk-list": ["sdc"], "zfs": {"raid": "raid0"}}


def answer(*data, **tables):
    own = {
        "global": MINIMAL["global"] | {"fqdn": "node1.example.org"},
        "network": TWO_LINKS,
        "cluster": form(3),
        "disk-setup": {"filesystem": "ext4", "disk-list": ["sda"], "data": list(data)},
    }
    return load(MINIMAL | own | tables).answer


def plan(wanted, *disks, memory_mib=16384):
    found = machine(disk("sda"), *(disks or (disk("sdb"), disk("sdc"))), memory_mib=memory_mib)
    return make_plan(wanted, found.model_copy(update={"interfaces": (nic(1), nic(2))}))
