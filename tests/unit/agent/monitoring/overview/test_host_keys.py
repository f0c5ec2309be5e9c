"""Containers that share an SSH host key are reported, wherever they run."""

from agent.monitoring.overview.model import NodeReport, Overview, ReportSection
from agent.monitoring.overview.problems import find_problems


def report(**keys):
    return NodeReport(parts={"health": ReportSection(value={"host_keys": keys})})


def test_only_containers_with_a_common_key_are_reported():
    nodes = {"node1": report(web=["a", "b"], db=["c", "c"], bare=[]), "node2": report(mail=["b"])}
    problems = find_problems(Overview(node="node1", cluster=NodeReport(), nodes=nodes))
    names = [each.name for each in problems if "host-keys" in each.name]
    assert names == ["guest/mail/host-keys", "guest/web/host-keys"]
