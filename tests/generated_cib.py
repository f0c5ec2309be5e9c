"""Builds the CIB of a cluster of any size, with the resources that `slipway ha add` creates."""

from xml.etree.ElementTree import Element, SubElement, fromstring

from agent.cluster.pacemaker.guard import add_property
from agent.ha import memory
from agent.ha.plan import HaCandidate, HaClusterState, plan_ha_add
from agent.ownership.keys import OwnershipClaim

CLAIM = OwnershipClaim("node1", ("1" * 64,))
OPTIONS = {"have-watchdog": "true", "stonith-watchdog-timeout": "30", memory.STRATEGY: "balanced"}


def build_resource(key):
    cluster = HaClusterState("node1", frozenset({"node1"}))
    create, *_ = plan_ha_add(HaCandidate(key, CLAIM), None, cluster, failback=False)
    return fromstring(create.input).find("resources/primitive")


def add_size(holder, mebibytes):
    name = f"memory_of_{holder.get('id')}"
    sizes = SubElement(holder, "utilization", id=name)
    SubElement(sizes, "nvpair", id=f"{name}_mib", name=memory.ATTRIBUTE, value=str(mebibytes))


def build_cib(nodes, keys):
    """Each node has 10 GiB and is online. Each guest has 1 GiB, and no history."""
    values = {"validate-with": "pacemaker-4.0", "have-quorum": "1", "dc-uuid": "1"}
    cib = Element("cib", values, epoch="1", admin_epoch="0", num_updates="0")
    configuration, status = SubElement(cib, "configuration"), SubElement(cib, "status")
    tags = ("crm_config", "nodes", "resources", "constraints")
    options, members, resources, _ = (SubElement(configuration, tag) for tag in tags)
    for name, value in OPTIONS.items():
        add_property(options, name, value)
    for number in map(str, range(1, nodes + 1)):
        name = {"id": number, "uname": f"node{number}"}
        add_size(SubElement(members, "node", name), memory.RESERVE + (10 << 10))
        SubElement(
            status, "node_state", name, in_ccm="1", crmd="1", join="member", expected="member"
        )
    for key in keys:
        resources.append(build_resource(key))
        add_size(resources[-1], 1 << 10)
    return cib
