"""A member leaves, lives on alone and comes back; then the cluster gets a new authority."""

from __future__ import annotations

import pytest

from image.tryout.wait import wait_until
from tests.cluster.laboratory import Laboratory, configuration, wait_online
from tests.cluster.node import Node

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

# Members look every two minutes, and a command that failed is repeated within a minute.
SECONDS = 900.0
DOORS = ("2224", "2226", "16514")


def authority(node: Node) -> str:
    return (node.root / "var/lib/slipway/cluster/authority.crt").read_text()


def test_a_member_leaves_and_joins_again(lab: Laboratory) -> None:
    first = lab.create(1)
    second = lab.add(2, first)
    wait_online(first, {"node1", "node2"})
    second.run(["slipway", "cluster", "leave"], timeout=1200)
    wait_online(first, {"node1"})
    assert configuration(second) == ""
    # pcs updates the remaining member last, and the command does not wait for that.
    what = "the first to drop node2"
    wait_until(lambda: "node2" not in configuration(first) or None, 120, what, where=first.name)
    assert "node1" not in (second.root / "etc/hosts").read_text()
    listening = second.run(["ss", "--listening", "--tcp", "--numeric"]).stdout
    assert not [port for port in DOORS if f":{port} " in listening]

    def token() -> str | None:
        made = first.run(["slipway", "token", "create", "--node", "node2"], check=False)
        return made.stdout.strip() or None

    done = lab.join(second, wait_until(token, SECONDS, "the first to let it go", where=first.name))
    assert done.status == 0, done.stdout + done.stderr
    wait_online(first, {"node1", "node2"})


def test_members_take_certificates_of_a_new_authority(lab: Laboratory) -> None:
    first, second = lab.nodes[1], lab.nodes[2]
    before = authority(first)
    second.run(["slipway", "cluster", "renew-authority"], timeout=300)
    wait_until(
        lambda: authority(first) == authority(second) != before or None,
        SECONDS,
        "both members to have the new authority",
        where=first.name,
    )
    first.run(["systemctl", "start", "libvirtd.service"])
    ask = ["virsh", "--connect", "qemu+tls://node1/system", "uri"]
    wait_until(
        lambda: second.run(ask, check=False).status == 0 or None,
        SECONDS,
        "the other member to be let in",
        where=first.name,
    )
