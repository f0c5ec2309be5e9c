"""The reconciler finds the members and the running guests by itself."""

import pytest

from agent.cluster.floating_ip import RESOURCE
from agent.cluster.pacemaker import cib
from agent.core.files import write_atomically
from agent.core.process import run
from agent.network.baseline import enforcement, site
from agent.node.hypervisor import RUNNING_VMS
from tests import baseline_wire as frames
from tests.unit.agent.own_node import own_folders

VIRTUAL_IP = f"""<cib><primitive id="{RESOURCE}"><instance_attributes>
<nvpair name="ip" value="{frames.MEMBER4}"/></instance_attributes></primitive></cib>"""
STATUS = f"""<domstatus><domain><name>web</name><metadata>{{}}</metadata><devices>
<interface type='bridge'><mac address='{frames.GUEST_MAC}'/><target dev='vnet0'/></interface>
</devices></domain></domstatus>"""
CLOSED = '<slipway:ports xmlns:slipway="urn:slipway:ports">{"closed": true}</slipway:ports>'
PROBES = {
    "node": frames.frame(frames.arp("192.0.2.1")),
    "virtual": frames.CLAIMS["member's ARP"],
    "tagged": frames.LISTED["VLAN 20"],
}


@pytest.fixture
def probe(tmp_path, monkeypatch):
    monkeypatch.setattr(cib, "SAVED", tmp_path / "cib.xml")
    monkeypatch.setattr(site, "read_corosync_conf", lambda: None)
    with own_folders(tmp_path), frames.guest_and_member() as (_, guest, member):
        ends = frames.open_end(guest), frames.open_end(member)
        yield lambda: frames.list_arrivals(*ends, PROBES)


def test_the_rules_follow_the_addresses_and_a_running_vm(probe):
    write_atomically(RUNNING_VMS / "damaged.xml", "<domstatus>")
    write_atomically(RUNNING_VMS / "web.xml", STATUS.format(""))
    enforcement.reconcile_baseline()
    assert probe() == {"virtual", "tagged"}
    cib.SAVED.write_text(VIRTUAL_IP)
    run(["nft", "flush", "ruleset"])
    enforcement.reconcile_baseline()
    assert probe() == {"tagged"}
    write_atomically(RUNNING_VMS / "web.xml", STATUS.format(CLOSED))
    enforcement.reconcile_vm_ports()
    assert not probe()


def test_a_bridge_without_an_uplink_loads_on_every_kernel(probe):
    run(["ip", "link", "add", "inner", "type", "bridge"])
    assert site.read_site().isolated_bridges == ["inner"]
    enforcement.reconcile_baseline()
    assert probe() == {"virtual"}


def test_only_a_setting_of_the_administrator_makes_a_router(probe, tmp_path, monkeypatch):
    monkeypatch.setattr(site, "SYSCTL_FOLDER", tmp_path)
    run(["sysctl", "net.ipv4.ip_forward=1"])
    (tmp_path / "site.conf").write_text("#net.ipv4.ip_forward=1\nnet.ipv6.conf.all.forwarding = 1")
    assert site.read_site().routed_families == ["ipv6"]
