"""Reports, templates and firmware state travel over the members' service, and reach nobody else."""

import pytest

from agent.cluster.trust.state_dir import ClusterStateDir
from agent.monitoring.overview import transport
from agent.runtime.dispatch import client
from tests.root.agent.service.clients import NOBODY, connect_as

pytestmark = pytest.mark.usefixtures("service")


def get(connection, path, **headers):
    with client.open_document(connection, path, 60, headers) as response:
        return response.status, response.read()


@pytest.fixture
def connect_as_stranger(service, tmp_path):
    """Its certificate is valid, but the cluster has no such member."""
    folder = ClusterStateDir(tmp_path / "stranger")
    service.enrol("node9", folder)
    return lambda: client.connect_to_member("node1", ["127.0.0.1"], folder)


@pytest.mark.parametrize("host", [transport.THIS_NODE, "node1"])
def test_root_and_members_get_reports(host):
    report = transport.fetch(host, "events")
    assert (report.error, list(report.parts)) == ("", ["events"])


@pytest.mark.parametrize("host", ["node2", "node9"])
def test_a_node_that_is_missing_or_has_another_name_does_not_respond(host):
    assert transport.fetch(host, "node").error == "does not respond"


def test_nobody_else_gets_reports(connect_as_stranger):
    for connection in (connect_as(NOBODY), connect_as(NOBODY, "sudo"), connect_as_stranger()):
        assert get(connection, "/node") == (403, b"")
