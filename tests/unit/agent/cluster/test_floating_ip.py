"""The address of the cluster's page: who may have it, and what pcs is told."""

from __future__ import annotations

from ipaddress import ip_interface
from pathlib import Path
from xml.etree.ElementTree import XML

import pytest

from agent.cluster import floating_ip, status
from agent.cluster.floating_ip import VirtualIp
from agent.cluster.pacemaker.corosync_conf import READER
from agent.cluster.pacemaker.crm_mon import parse_status
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.status import ClusterState
from agent.core import process
from agent.core.errors import SlipwayError
from tests.unit.agent.cluster.pacemaker.cib_file import EMPTY
from tests.unit.agent.cluster.status_samples import HARDWARE, ON, RECORDED

OWN = {"eth0": (ip_interface("10.77.0.1/24"),), "lo": (ip_interface("127.0.0.1/8"),)}
RESOURCES = """<resources>
  <primitive id="web"><instance_attributes id="a"><nvpair id="b" name="ip" value="192.0.2.1"/>
  </instance_attributes></primitive>
  <primitive id="slipway-address" class="ocf" provider="heartbeat" type="IPaddr2">
    <instance_attributes id="c"><nvpair id="d" name="ip" value="10.77.0.9"/>
    <nvpair id="e" name="cidr_netmask" value="24"/></instance_attributes></primitive>
</resources>"""
RUNNING = """<pacemaker-result><resources>
  <resource id="slipway-address" active="true"><node name="node2" id="2" cached="true"/></resource>
</resources></pacemaker-result>"""


@pytest.fixture
def state() -> ClusterState:
    made = READER.validate_json((RECORDED / "config.json").read_text())
    view = parse_status((RECORDED / "crm_mon.xml").read_text())
    return status.build_cluster_state(made, view, ON, HARDWARE, "node1")


def test_an_address_in_a_network_of_the_nodes(state: ClusterState) -> None:
    wanted = floating_ip.parse_virtual_ip("10.77.0.9/24")
    floating_ip.check_virtual_ip(wanted, state, OWN)
    (planned,) = floating_ip.plan_set(wanted, None)
    assert str(planned) == (
        "pcs resource create slipway-address ocf:heartbeat:IPaddr2 ip=10.77.0.9 cidr_netmask=24 "
        "op monitor interval=10s"
    )
    (planned,) = floating_ip.plan_set(wanted, VirtualIp("10.77.0.8", "24"))
    assert str(planned) == "pcs resource update slipway-address ip=10.77.0.9 cidr_netmask=24"


def test_without_fencing_it_is_refused_with_the_reason(state: ClusterState) -> None:
    why = "fencing is off - slipway ha enable"
    off = state.model_copy(update={"ha": False, "why_off": why})
    with pytest.raises(SlipwayError, match="requires fencing") as caught:
        floating_ip.check_virtual_ip(floating_ip.parse_virtual_ip("10.77.0.9/24"), off, OWN)
    assert caught.value.hint == why


@pytest.mark.parametrize(
    ("text", "words"),
    [
        ("10.77.0.2/24", "an address of node2"),
        ("192.0.2.9/24", "no interface in that network\n  its networks are: 10.77.0.0/24"),
        ("10.77.0.9/16", "no interface in that network"),
        ("2001:db8::9/64", "no interface in that network"),
    ],
)
def test_an_address_that_cannot_be(state: ClusterState, text: str, words: str) -> None:
    with pytest.raises(SlipwayError, match=words):
        floating_ip.check_virtual_ip(floating_ip.parse_virtual_ip(text), state, OWN)


@pytest.mark.parametrize("text", ["10.77.0.9", "web/24", "10.77.0.9/33", "--all"])
def test_what_is_no_address(text: str) -> None:
    with pytest.raises(SlipwayError, match="not an IP address with a prefix"):
        floating_ip.parse_virtual_ip(text)


def test_the_address_that_is_set_and_who_has_it() -> None:
    found = floating_ip.find_virtual_ip(RESOURCES)
    assert str(found) == "10.77.0.9/24"
    assert floating_ip.find_virtual_ip("<resources/>") is None
    assert [str(each) for each in floating_ip.plan_remove(found)] == [
        "pcs resource delete slipway-address"
    ]
    with pytest.raises(SlipwayError, match="no virtual IP"):
        floating_ip.plan_remove(None)
    assert floating_ip.find_holder(XML(RUNNING)) == "node2"
    assert floating_ip.find_holder(XML(RUNNING.replace("true", "false"))) == ""
    assert floating_ip.find_holder(XML("<pacemaker-result/>")) == ""


def test_it_is_read_from_the_cib(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    own = RESOURCES.replace('id="web"', 'id="web" class="ocf" provider="heartbeat" type="Dummy"')
    (tmp_path / "cib.xml").write_text(EMPTY.replace("<resources/>", own))
    monkeypatch.setitem(process.ENVIRONMENT, "CIB_file", str(tmp_path / "cib.xml"))
    assert floating_ip.read_virtual_ip(ClusterSnapshot()) == VirtualIp("10.77.0.9", "24")
