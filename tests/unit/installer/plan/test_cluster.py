"""[cluster] of the answer: what of it reaches the plan, the node's files, and its secrets."""

from __future__ import annotations

import json
import tomllib
from datetime import UTC, datetime
from typing import Any

import pytest

from agent.cluster.trust import token
from agent.cluster.trust.authority import CertificateAuthority
from agent.core.errors import SlipwayError
from agent.node import config
from installer.answers.cluster import Cluster
from installer.plan.cluster import ClusterPlanError, collect_cluster_warnings, plan_cluster
from installer.plan.model import InstallationPlan, WriteSecret
from installer.plan.planner import collect_secrets, make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.cluster_samples import TWO_LINKS, node_config
from tests.unit.installer.plan.network.machines import STATIC, machine, network, nic, plan, static
from tests.unit.installer.plan.storage.machines import disk
from tests.unit.installer.plan.storage.machines import machine as storage_machine

TOKEN = token.issue_token(["192.0.2.1:2226"], "0" * 64, 0).encode()
RECORD = str(token.issue_token(["192.0.2.1:2226"], "0" * 64, 0, "node2").record())
KIT = {
    "authority": CertificateAuthority.create("lab", datetime.now(UTC)).text(),
    "tokens": [RECORD],
}


def planned(cluster: dict[str, Any]) -> tuple[InstallationPlan, Any]:
    answer = load(MINIMAL | {"network": STATIC, "cluster": cluster}).answer
    inventory = storage_machine(disk("sda")).model_copy(update={"interfaces": (nic(1),)})
    return make_plan(answer, inventory), answer


def test_a_node_without_a_cluster_is_as_before() -> None:
    made, answer = planned({"mode": "none"})
    assert node_config(made).cluster == config.ClusterConfig()
    assert not [action for action in made.actions if isinstance(action, WriteSecret)]
    assert set(collect_secrets(answer)) == {"root"}


def test_create_reaches_the_node_and_its_secrets_do_not_reach_the_plan() -> None:
    made, answer = planned({"mode": "create", "name": "lab", "ha": True, **KIT})
    assert node_config(made).cluster == config.ClusterConfig(mode="create", name="lab", ha=True)
    (action,) = (action for action in made.actions if isinstance(action, WriteSecret))
    assert action.path == str(config.CLUSTER_KIT)
    content = json.loads(collect_secrets(answer)[action.secret].get_secret_value())
    assert content == KIT
    assert "PRIVATE KEY" not in made.model_dump_json() and RECORD not in made.model_dump_json()


def test_join_leaves_its_token_for_the_agent() -> None:
    made, answer = planned({"mode": "join", "token": TOKEN, "links": ["192.0.2.0/24"]})
    assert node_config(made).cluster == config.ClusterConfig(mode="join", links=("192.0.2.0/24",))
    (action,) = (action for action in made.actions if isinstance(action, WriteSecret))
    assert action.path == str(config.JOIN_TOKEN)
    assert collect_secrets(answer)[action.secret].get_secret_value() == TOKEN
    assert TOKEN not in made.model_dump_json()
    kinds: list[str] = [step.kind for step in made.actions]
    assert kinds.index("write-files") < kinds.index("write-secret") < kinds.index("keep-log")


@pytest.mark.parametrize("place", ["192.0.2.10", "192.0.2.0/24", "vmbr0"])
def test_links_are_found_on_the_node(place: str) -> None:
    cluster = load(MINIMAL | {"cluster": join(place)}).answer.cluster
    assert plan_cluster(cluster, plan(static())).links == (place,)


@pytest.mark.parametrize(
    ("place", "message"),
    [
        ("192.0.2.11", "no address that matches the cluster link 192.0.2.11"),
        ("10.0.0.0/8", "no address that matches the cluster link 10.0.0.0/8"),
        ("eno7", "no interface eno7"),
        ("eno1", "no address that matches the cluster link eno1"),
    ],
)
def test_a_link_that_the_node_does_not_have(place: str, message: str) -> None:
    cluster = load(MINIMAL | {"cluster": join(place)}).answer.cluster
    with pytest.raises(ClusterPlanError, match=message):
        plan_cluster(cluster, plan(static()))


def test_a_network_with_two_addresses_of_the_node() -> None:
    cluster = load(MINIMAL | {"cluster": join("192.0.2.0/24")}).answer.cluster
    both = static(cidr=["192.0.2.10/24", "192.0.2.12/24"])
    with pytest.raises(ClusterPlanError, match="several addresses"):
        plan_cluster(cluster, plan(both))


def test_an_address_by_dhcp_is_accepted_with_a_warning() -> None:
    cluster = load(MINIMAL | {"cluster": join()}).answer.cluster
    leased = plan(network(source="dhcp", interface="eno1"))
    assert plan_cluster(cluster, leased).mode == "join"
    assert "address from DHCP" in "\n".join(collect_cluster_warnings(cluster, leased))
    (warning,) = collect_cluster_warnings(cluster, plan(static()))
    assert "DHCP" not in warning and "has one link" in warning


def test_two_links_need_no_warning() -> None:
    cluster = load(MINIMAL | {"cluster": join("vmbr0", "vmbr1")}).answer.cluster
    both = plan(network(**TWO_LINKS), machine(nic(1), nic(2)))
    assert plan_cluster(cluster, both).links == ("vmbr0", "vmbr1")
    assert list(collect_cluster_warnings(cluster, both)) == []


def test_a_name_that_no_member_can_have() -> None:
    cluster = load(MINIMAL | {"cluster": join()}).answer.cluster
    upper = plan(static()).model_copy(update={"fqdn": "Node1.example.com"})
    with pytest.raises(ClusterPlanError, match="Node1 is not a valid name for a cluster member"):
        plan_cluster(cluster, upper)


def join(*links: str) -> dict[str, Any]:
    return {"mode": "join", "token": TOKEN, "links": list(links)}


def test_the_file_of_a_node_is_toml_with_a_cluster_table() -> None:
    made, _ = planned({"mode": "create", "name": "lab", "links": ["vmbr0"]})
    (text,) = (file.content for file in made.files if file.path == str(config.PATH))
    assert tomllib.loads(text)["cluster"] == {
        "mode": "create",
        "name": "lab",
        "links": ["vmbr0"],
        "ha": False,
    }


def test_the_quorum_device_comes_later_and_the_refusal_says_how() -> None:
    device = {"host": "q.example.org", "algorithm": "lms"}
    with pytest.raises(SlipwayError, match="once the cluster has two members") as caught:
        planned({"mode": "create", "name": "lab", "qdevice": device})
    command = "slipway cluster qdevice add q.example.org --algorithm lms"
    assert command in (caught.value.hint or "")


def test_a_link_without_an_address_does_not_get_that_of_another() -> None:
    bridges = [
        {"name": "x", "ports": ["eno2"]},
        {"name": "leased", "ports": ["eno3"], "dhcp": True},
    ]
    made = plan(static(interface="eno1", bridges=bridges), machine(nic(1), nic(2), nic(3)))
    plan_cluster(Cluster(mode="create", name="lab", links=("10.9.0.0/24",)), made)
    with pytest.raises(
        ClusterPlanError, match="no address that matches the cluster link x"
    ) as refused:
        plan_cluster(Cluster(mode="create", name="lab", links=("x",)), made)
    assert refused.value.where == "[cluster]"
