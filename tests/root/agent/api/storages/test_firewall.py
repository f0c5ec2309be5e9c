"""The firewall, as Ansible's modules and the Terraform provider bpg change it."""

import time

import pytest

from agent.__main__ import main
from agent.api.firewall import places
from agent.configuration import change_section, read_deadline, read_section
from agent.core import event_log
from agent.core.caller import Caller, Role
from agent.network.firewall import enforcement, plan, section
from agent.network.firewall.rules import list_guest_rules
from agent.network.firewall.section import SECTION
from tests.root.agent.api.storages.conftest import WEB, give_pool
from tests.unit.agent.own_node import own_network

pytestmark = pytest.mark.usefixtures("node", "_network")
CLUSTER, GUEST = "/cluster/firewall", f"/nodes/node1/qemu/{WEB}/firewall"
ACCEPT = {"type": "in", "action": "ACCEPT", "enable": 1}


@pytest.fixture
def _network():
    with own_network():
        yield


def list_comments(api, path):
    return "".join(rule["comment"] for rule in api.get(path).data)


def test_enabling_needs_no_confirmation(api):
    values = {"enable": 1, "ebtables": 0, "policy_in": "DROP", "policy_out": "ACCEPT"}
    assert api.put(f"{CLUSTER}/options", values, policy_forward="ACCEPT").data is None
    assert read_section(SECTION).enabled and not read_deadline(SECTION)
    assert enforcement.FOLDER.exists()
    assert api.get(f"{CLUSTER}/options").data.items() >= values.items()
    for name, value in {"policy_in": "REJECT", "policy_out": "DROP", "log_ratelimit": 1}.items():
        assert list(api.put(f"{CLUSTER}/options", {name: value}).errors) == [name]
    node = "/nodes/node1/firewall/options"
    assert api.put(node, api.get(node).data).data is None
    assert list(api.put(node, enable=0).errors) == ["enable"]


def test_rules_are_inserted_moved_and_deleted_at_each_place(api):
    assert api.post(f"{CLUSTER}/groups", group="web", comment="servers").data is None
    for place in (
        f"{CLUSTER}/rules",
        "/nodes/node1/firewall/rules",
        f"{GUEST}/rules",
        f"{CLUSTER}/groups/web",
    ):
        for values in ({"comment": "b"}, {"comment": "a"}, {"comment": "c", "pos": 2}):
            assert api.post(place, ACCEPT | values).data is None
        assert list_comments(api, place) == "abc"
        first = api.get(f"{place}/0").data
        assert first["pos"] == "0"
        assert api.put(f"{place}/0", moveto=2, digest=first["digest"]).data is None
        assert "modified configuration" in api.delete(f"{place}/0", digest=first["digest"]).message
        assert api.delete(f"{place}/2").data is None
        assert list_comments(api, place) == "ba"
        assert api.get(f"{place}/2").message == "no rule at position 2"
    assert "not empty" in api.delete(f"{CLUSTER}/groups/web").message
    assert "no such security group" in api.post(f"{CLUSTER}/groups/db", ACCEPT).message


def test_a_rule_is_read_back_until_it_is_edited_elsewhere(api):
    values = {**ACCEPT, "macro": "SSH", "source": "192.0.2.2-192.0.2.4", "log": "nolog"}
    assert api.post(f"{GUEST}/rules", values, dport="", dest="", comment="").data is None
    [read] = api.get(f"{GUEST}/rules").data
    assert read == {**values, "pos": 0, "digest": read["digest"]}
    guest = read_section(SECTION).guest["web"]
    [rule] = guest.rule
    assert (rule.ports, rule.source, guest.enabled) == (
        ("22",),
        ("192.0.2.2/31", "192.0.2.4/32"),
        False,
    )
    edited = {"rule": (rule.model_copy(update={"ports": ("80-85",)}),)}
    change_section(SECTION, lambda old: plan.update(old, "guest", "web", edited))
    read = api.get(f"{GUEST}/rules/0").data
    assert read["dport"] == "80:85" and "macro" not in read
    for name, value in {"macro": "DNS", "dport": "0", "source": "alias", "icmp-type": "8"}.items():
        assert list(api.put(f"{GUEST}/rules/0", {name: value}).errors) == [name]


def test_a_guests_options_have_the_values_that_were_set(api):
    assert api.get(f"{GUEST}/options").data["enable"] == 0
    values = {"enable": 1, "dhcp": 0, "ndp": 1, "radv": 1, "macfilter": 0, "policy_out": "DROP"}
    assert api.put(f"{GUEST}/options", values, ipfilter=0, log_level_in="nolog").data is None
    assert api.get(f"{GUEST}/options").data.items() >= values.items()
    guest = read_section(SECTION).guest["web"]
    assert (guest.enabled, guest.router, guest.mac_filter, guest.policy_out) == (1, 1, 0, "drop")
    assert list(api.put(f"{GUEST}/options", ipfilter=1).errors) == ["ipfilter"]
    assert list(api.post(f"{GUEST}/rules", ACCEPT, action="REJECT").errors) == ["action"]
    for caller in (give_pool("shop", "nobody", "web"), Caller("olga", Role.OPERATOR)):
        assert api.as_caller(caller).put(f"{GUEST}/options", enable=0).status == 403


@pytest.mark.parametrize("owner", [CLUSTER, GUEST])
def test_an_ip_set_takes_effect_in_rules(api, owner, capsys):
    path, rule = f"{owner}/ipset/admins", {**ACCEPT, "source": "+admins"}
    assert "needs the address set" in api.post(f"{GUEST}/rules", rule).message
    assert api.post(f"{owner}/ipset", name="admins", comment="a").data is None
    for cidr in ("192.0.2.0/24", "2001:db8::1"):
        assert api.post(path, cidr=cidr, nomatch=0).data is None
    assert api.put(f"{path}/192.0.2.0/24", name="admins", comment="office").data is None
    assert api.delete(f"{path}/2001:db8::1").data is None
    assert [(x["cidr"], x["comment"]) for x in api.get(path).data] == [("192.0.2.0/24", "office")]
    assert api.post(f"{GUEST}/rules", rule).data is None
    assert main(["firewall", "show"]) == 0
    shown = capsys.readouterr().out
    assert "address set admins" in shown and "192.0.2.0/24" in shown and "{" not in shown
    config = read_section(SECTION)
    assert list_guest_rules(config, config.guest["web"], "net0")[0].source == ("192.0.2.0/24",)
    assert "needs the address set" in api.delete(path, force=1).message
    assert api.delete(f"{GUEST}/rules/0").data is None and api.delete(path, force=1).data is None
    assert api.get(f"{owner}/ipset").data == api.get(f"{owner}/aliases").data == []
    assert list(api.post(f"{owner}/ipset", name="ipfilter-net0").errors) == ["name"]


def test_dhcp_0_is_honoured_unless_a_member_could_return_to_an_older_release(api, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(section, "have_all_members", lambda _feature: False)
        (warning,) = api.put(f"{GUEST}/options", dhcp=0).body["warnings"]
        assert main(["firewall", "guest", "web", "--no-dhcp"]) == 1
    assert warning.startswith("dhcp=0 has no effect") and api.get(f"{GUEST}/options").data["dhcp"]
    assert api.put(f"{GUEST}/options", dhcp=0).body == {"data": None}
    assert not read_section(SECTION).guest["web"].dhcp


def test_a_call_without_a_task_has_its_warnings_in_the_audit_log(api):
    (warning,) = api.put(f"{GUEST}/options", ndp=0).body["warnings"]
    event = event_log.read_events(time.time(), event_log.FOLDER)[-1]
    assert (event.kind, event.who) == ("warning", "alice")
    assert event.what == f"PUT {GUEST}/options: {warning}" and warning.startswith("ndp=0 has no")


def test_a_parallel_change_is_not_lost(api, monkeypatch):
    stale = [read_section(SECTION)]
    assert api.post(f"{CLUSTER}/rules", ACCEPT, comment="b").data is None
    monkeypatch.setattr(
        places, "read_config", lambda: stale.pop() if stale else read_section(SECTION)
    )
    assert api.post(f"{CLUSTER}/rules", ACCEPT, comment="a").data is None
    assert list_comments(api, f"{CLUSTER}/rules") == "ab"
