"""The fence agent succeeds only if the right server was off."""

import pytest

from agent.bmc import fence_agent, nodes
from agent.bmc.model import BmcError, Identity, NodeBmc
from tests.bmcs import Recorded, redfish


@pytest.fixture
def published(monkeypatch):
    identities = {"node2": Identity(serial="SRV2"), "node3": Identity(serial="SRV3")}
    monkeypatch.setattr(nodes, "read_identities", lambda _: identities)
    return identities


@pytest.fixture
def mock(tmp_path, monkeypatch, published):
    for name in ("REJECTED", "LOCK"):
        monkeypatch.setattr(nodes, name, tmp_path / name)
    with redfish(made := Recorded("SRV2", is_on=True), tmp_path) as bmc:
        section = dict.fromkeys(("node2", "node3", "node4"), NodeBmc(**dict(bmc)))
        monkeypatch.setattr(fence_agent, "read_local_section", lambda _: section)
        yield made


def test_only_a_server_that_was_on_is_powered_on_again(mock):
    for action in ("reboot", "off", "reboot"):
        fence_agent.fence("node2", action)
    assert mock.events == ["off", "None", "off"]


def test_a_server_that_may_be_another_is_not_fenced(mock, published):
    for node, reason in (("node3", "intended one"), ("node4", "not been a member")):
        with pytest.raises(BmcError, match=reason):
            fence_agent.fence(node, "reboot")
    published["node3"] = published["node2"]
    with pytest.raises(BmcError, match="both have serial number SRV2"):
        fence_agent.fence("node2", "reboot")
    assert not mock.events


def test_a_rejected_login_is_remembered_on_disk(mock):
    mock.password = "changed"
    for _ in range(2):
        with pytest.raises(BmcError, match="slipway node bmc set node2"):
            fence_agent.fence("node2", "reboot")
    assert mock.events == ["rejected"] and "Qx7" not in nodes.REJECTED.read_text()
