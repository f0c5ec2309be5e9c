"""The commands that each role may run."""

from __future__ import annotations

import shlex

from tests.cluster.node import Node

LOOK = (
    "status",
    "status --json",
    "overview --json",
    "cluster status --json",
    "cluster address show",
    "guest list",
    "guest list --cluster --json",
    "container list --json",
    "storage list --json",
    "template list --json",
    "ha list --json",
    "replicate list --json",
)
OPERATE = (
    "guest start machine web",
    "guest stop machine web",
    "guest stop --force machine web",
    "guest start container db-1.old",
    "migrate web node2",
)
# Of each command that changes something, and what leans on an allowed one.
FORBIDDEN = (
    "ha enable",
    "ha add web",
    "ha remove web",
    "ha group create g node1=1",
    "replicate create web node2",
    "replicate delete web",
    "replicate run web",
    "cluster remove node2",
    "cluster address set 10.99.0.9/24",
    "cluster address remove",
    "reconcile run members",
    "guest give vm web node2",
    "guest sync",
    "guest prepare-migration node2",
    "guest publish vm-web",
    "guest record-stop",
    "guest send-firmware web node2",
    "guest may-start vm web",
    "container create c --template debian/13",
    "container clone a b",
    "container start c",
    "container delete c",
    "container rollback c s",
    "template download debian/13",
    "template list --available",
    "template delete debian/13",
    "storage create directory d --path /",
    "storage delete local",
    "backup run web --to /srv",
    "backup restore web --from /srv",
    "boot sync",
    "disk replace",
    "token create",
    "join --link 10.99.0.1",
    "agent run",
    "api serve",
    "status --json x",
    "guest start machine web --explain",
    "guest start machine --help",
    "guest start machine -web",
    "guest start machine 'a b'",
    "guest start machine ../web",
    "guest stop machine web --force",
    "migrate web node2 --explain",
    "migrate --help node2",
)


def allowed(node: Node, account: str, line: str) -> bool:
    """Whether sudo would let an account do this without a password."""
    words = ["sudo", "--non-interactive", "--list", "--", *shlex.split(line)]
    return node.run(["runuser", "-u", account, "--", *words], check=False).status == 0


def may(node: Node, account: str, lines: tuple[str, ...]) -> set[str]:
    """Those of Slipway's command lines that an account may use."""
    return {line for line in lines if allowed(node, account, f"/usr/bin/slipway {line}")}
