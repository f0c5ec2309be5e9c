"""What the tests of forming do with nodes, and what they check."""

from __future__ import annotations

import json
from collections.abc import Sequence

from agent.cluster.kit import ClusterKit
from agent.cluster.pacemaker.cib import SAVED, extract_records, read_saved_properties
from image.tryout.wait import wait_until
from tests.cluster.laboratory import JOIN_SECONDS, Laboratory, wait_online
from tests.cluster.node import Node

STATE = "var/lib/slipway/cluster"


def read_records(node: Node) -> dict[str, str]:
    return extract_records(read_saved_properties(node.root / SAVED.relative_to("/")))


def read_status(node: Node) -> dict:
    return json.loads(node.run(["slipway", "cluster", "status", "--json"]).stdout)


def read_log(node: Node) -> str:
    return (node.folder / "join.log").read_text()


def read_corosync_key(node: Node) -> bytes:
    return (node.root / "etc/corosync/authkey").read_bytes()


def check_one_cluster(nodes: Sequence[Node]) -> None:
    """The nodes are online, have quorum, and have certificates of the one recorded CA."""
    for node in nodes:
        wait_online(node, {each.name for each in nodes})
        assert read_status(node)["quorum"]["quorate"]
        recorded = read_records(node)["authority"].replace("|", "\n")
        assert (node.root / STATE / "authority.crt").read_text() == recorded
        node.run(["openssl", "verify", "-CAfile", f"/{STATE}/authority.crt", f"/{STATE}/node.crt"])
    assert len({read_records(node)["authority"] for node in nodes}) == 1
    signers = {node.name for node in nodes if (node.root / STATE / "authority.pem").exists()}
    assert len(signers) == min(len(nodes), 3)
    assert all(f"signer-{name}" in read_records(nodes[0]) for name in signers)


def wait_until_kit_is_closed(nodes: Sequence[Node], kit: str) -> None:
    """Wait until the kit's records are gone, and check that its key is no longer in use."""

    def is_closed() -> bool | None:
        return all("kit" not in read_records(node) for node in nodes) or None

    wait_until(is_closed, JOIN_SECONDS, "the kit to be closed", where=nodes[0].name)
    (key,) = {read_corosync_key(node) for node in nodes}
    assert key != ClusterKit.decode(kit).key.encode()
    assert not [name for name in read_records(nodes[0]) if name.startswith("grant-")]


def reinstall(lab: Laboratory, number: int) -> Node:
    lab.nodes[number].remove()
    return lab.machine(number)


def check_needs_token(lab: Laboratory, node: Node, kit: str) -> None:
    """The node's agent asks for a token, and has never started Corosync."""
    assert lab.start_agent(node, kit).wait(timeout=JOIN_SECONDS) == 1
    assert f"its kit no longer admits {node.name}" in read_log(node)
    assert f"slipway token create --node {node.name}" in read_log(node)
    assert not (node.root / "etc/corosync/corosync.conf").exists()
    assert not node.run(["journalctl", "--quiet", "--unit=corosync"]).stdout


def cycle_power(nodes: Sequence[Node]) -> None:
    for node in nodes:
        node.power_off()
    for node in nodes:
        node.boot()
