"""A kit has one link and no HA, and the answer files add both."""

import json
from datetime import UTC, datetime

import pytest

from agent.cluster.kit import generate_cluster_kit
from tests.cluster import kits
from tests.cluster.laboratory import finish

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_the_cluster_has_both_when_its_nodes_are_ready(lab):
    nodes = [lab.machine(number) for number in (1, 2, 3)]
    first = {node.name: node.addresses[:1] for node in nodes}
    kit = generate_cluster_kit("lab", first, datetime.now(UTC)).encode()
    tables = [f"links = {json.dumps(node.addresses)}\n" for node in nodes]
    tables[0] += "ha = true\n"
    agents = [lab.start_agent(node, kit, table=x) for node, x in zip(nodes, tables, strict=True)]
    for agent, node in zip(agents, nodes, strict=True):
        finish(agent, node)
    kits.check_one_cluster(nodes)
    for node in nodes:
        status = kits.read_status(node)
        assert status["ha"], status["why_off"]
        assert [x["addresses"] for x in status["members"]] == [list(x.addresses) for x in nodes]
        assert node.run(["corosync-cfgtool", "-s"]).stdout.split().count("connected") == 4
        assert not [name for name in kits.read_records(node) if "links-" in name]
    kits.wait_until_kit_is_closed(nodes, kit)
    kits.check_one_cluster(nodes)
