"""Answers for the nodes of a kit, and a server that they fit."""

import tomllib
from datetime import UTC, datetime, timedelta

from agent.cluster import kit
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import STATIC, lease, nic
from tests.unit.installer.plan.storage.machines import disk, machine

NOW = datetime.now(UTC)
ADDRESSES = {"node1": "192.0.2.1", "node2": "192.0.2.2", "node3": "2001:db8::3"}
SERVER = machine(disk("sda")).model_copy(update={"interfaces": (nic(1),), "leases": (lease(),)})
KEY = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIOMqqnkVzrm0SdG6UOoqKLsabgH5C9okWi0dh2l9GKJl"


def make_kit(addresses=ADDRESSES, age=timedelta()):
    made = kit.create_answer_cluster_sections("lab", list(ADDRESSES), addresses, NOW - age)
    return {node: tomllib.loads(part.table())["cluster"] for node, part in made.items()}


def data_of(node="node1", **tables):
    named = MINIMAL["global"] | {"fqdn": f"{node}.example.com"}
    return MINIMAL | {"global": named, "network": STATIC} | tables


def answer_of(node="node1", **tables):
    return load(data_of(node, **tables)).answer


KIT, OLD_KIT, NAMED_KIT = make_kit(), make_kit(age=timedelta(days=30)), make_kit({})
FIRST, SECOND = KIT["node1"], KIT["node2"]
NETWORK = {
    **{"source": "from-answer", "interface": "eno1", "dns": "192.0.2.1"},
    **{"cidr": "192.0.2.10/24", "gateway": "192.0.2.1"},
}
