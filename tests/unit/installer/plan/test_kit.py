"""A kit that lists all members: what reaches the node, and what is rejected before installation."""

from __future__ import annotations

import tomllib
from datetime import timedelta

import pytest

from agent.cluster.kit import ClusterKit, generate_cluster_kit
from agent.core.errors import SlipwayError
from agent.network.node.planning.hardware import DhcpLease
from agent.node import config
from agent.node.config import ClusterConfig
from installer.plan.formatting import format_installation_plan
from installer.plan.model import WriteSecret
from installer.plan.planner import collect_secrets, make_plan
from installer.plan.validation import TokenExpiredError, validate_answer
from installer.session.draft import draft_from_answer, mask_draft_secrets
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.cluster_samples import TWO_LINKS, node_config
from tests.unit.installer.plan.kit_samples import NOW
from tests.unit.installer.plan.network.machines import STATIC, nic
from tests.unit.installer.plan.storage.machines import disk, machine

NODES = {"node2": ("192.0.2.11", "10.9.0.2"), "node1": ("192.0.2.10", "10.9.0.1")}
KIT = generate_cluster_kit("lab", NODES, NOW)
INVENTORY = machine(disk("sda")).model_copy(update={"interfaces": (nic(1), nic(2))})


def load_with_kit(kit=KIT, network=TWO_LINKS, node="node1", **keys):
    tables = {
        "global": MINIMAL["global"] | {"fqdn": f"{node}.example.org"},
        "network": network,
        "cluster": {"mode": "form", "kit": kit.encode()} | keys,
    }
    return load(MINIMAL | tables).answer


def test_the_kit_reaches_the_node_and_nothing_that_is_shown():
    answer = load_with_kit()
    plan = make_plan(answer, INVENTORY)
    assert node_config(plan).cluster == config.ClusterConfig(mode="form")
    (action,) = (action for action in plan.actions if isinstance(action, WriteSecret))
    assert action.path == str(config.FORMING_KIT)
    assert ClusterKit.decode(collect_secrets(answer)[action.secret].get_secret_value()) == KIT
    assert not [warning for warning in plan.warnings if "link" in warning or "kit" in warning]
    draft = mask_draft_secrets(draft_from_answer(answer))
    shown = f"{plan.model_dump_json()} {format_installation_plan(plan)} {answer!r} {draft}"
    assert KIT.key not in shown and KIT.encode()[-80:] not in shown


@pytest.mark.parametrize("links", [["vmbr0", "vmbr1"], ["192.0.2.0/24", "10.9.0.1"]])
def test_links_and_ha_that_agree_with_the_kit_are_accepted(links):
    answer = load_with_kit(generate_cluster_kit("lab", NODES, NOW, ha=True), links=links, ha=True)
    assert node_config(make_plan(answer, INVENTORY)).cluster == config.ClusterConfig(mode="form")


@pytest.mark.parametrize(
    ("changes", "message"),
    [
        ({"node": "node3"}, "does not list this node, node3"),
        ({"node": "node2"}, "lists 192.0.2.11 for node2, but the node has 192.0.2.10, 10.9.0.1"),
        ({"network": STATIC}, "lists 10.9.0.1 for node1"),
        ({"network": STATIC}, "its address on cluster link 2"),
        ({"links": ["vmbr0"]}, "links is 1 here, but 2 in the kit"),
        ({"mode": "create", "name": "lab"}, 'kit has no meaning with mode "create"'),
        ({"name": "lab"}, 'name has no meaning with mode "form"'),
        ({"kit": KIT.model_copy(update={"key": KIT.key[:99]})}, "the cluster kit is damaged"),
    ],
)
def test_validation_rejects_an_answer_that_does_not_fit_its_kit(changes, message):
    with pytest.raises(SlipwayError) as raised:
        validate_answer(load_with_kit(**changes))
    text = f"{raised.value} {raised.value.hint}"
    assert message in text and KIT.key[:40] not in text and KIT.encode()[:40] not in text


@pytest.mark.parametrize(
    ("links", "message"),
    [
        (["vmbr1", "vmbr0"], "vmbr1 has 10.9.0.1, but the kit lists 192.0.2.10"),
        (["vmbr0", "eno7"], "no interface eno7"),
    ],
)
def test_the_plan_rejects_other_links_than_the_kits(links, message):
    with pytest.raises(SlipwayError, match=message):
        make_plan(load_with_kit(links=links), INVENTORY)


@pytest.mark.parametrize(
    ("links", "has_ha", "table", "added"),
    [
        (1, False, {"ha": True}, {"ha": True}),
        (1, False, {"links": ["vmbr0", "vmbr1"]}, {"links": ("vmbr0", "vmbr1")}),
        (1, False, {"links": ["vmbr1", "vmbr0"]}, {"links": ("vmbr1", "vmbr0")}),
        (2, True, {"links": ["vmbr0", "vmbr1"], "ha": True}, {}),
    ],
)
def test_the_node_gets_what_its_answer_adds_to_the_kit(links, has_ha, table, added):
    kit = generate_cluster_kit("lab", {x: NODES[x][:links] for x in NODES}, NOW, ha=has_ha)
    answer = load_with_kit(kit, **table)
    validate_answer(answer)
    plan = make_plan(answer, INVENTORY)
    (text,) = (x.content for x in plan.files if str(x.path).endswith("slipway/node.toml"))
    assert ClusterConfig(**tomllib.loads(text)["cluster"]) == ClusterConfig(mode="form", **added)
    assert any("adds to the kit" in each for each in plan.warnings) == bool(added)


def test_the_plan_says_which_cluster_the_node_forms():
    plan = make_plan(load_with_kit(generate_cluster_kit("lab", NODES, NOW, ha=True)), INVENTORY)
    assert "cluster lab, with HA: forms once 2 of 2 nodes have booted" in plan.summary


def test_the_plan_names_the_kit_if_the_lease_has_another_address():
    lease = DhcpLease(
        interface="eno1", address="192.0.2.99/24", gateway="192.0.2.1", dns=("192.0.2.1",)
    )
    inventory = INVENTORY.model_copy(update={"leases": (lease,)})
    with pytest.raises(SlipwayError, match="the kit lists 192.0.2.10 for node1.* 192.0.2.99"):
        make_plan(load_with_kit(network={"source": "from-dhcp"}), inventory)


def test_an_address_from_dhcp_and_a_single_link_are_warnings():
    kit = generate_cluster_kit("lab", {"node1": ["192.0.2.10"]}, NOW)
    plan = make_plan(load_with_kit(kit, {"source": "dhcp", "interface": "eno1"}), INVENTORY)
    warnings = "\n".join(plan.warnings)
    assert "192.0.2.10, which is not a static address" in warnings and "has one link" in warnings


def test_an_expired_kit_is_rejected_if_the_clock_is_synchronized():
    answer, later = load_with_kit(), NOW + timedelta(days=8)
    assert validate_answer(answer, NOW) == ()
    with pytest.raises(TokenExpiredError, match="the kit expired at 2027-01-08"):
        validate_answer(answer, later)
    (warning,) = validate_answer(answer, later, synchronized=False)
    assert "unless this host's clock is wrong" in warning
