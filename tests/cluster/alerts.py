"""Nodes in namespaces that tell a mail server what is wrong."""

from __future__ import annotations

from collections.abc import Sequence

from agent.core.process import run
from agent.monitoring.health import certificates, collector
from image.tryout.wait import wait_until
from tests.cluster.laboratory import Laboratory
from tests.cluster.node import Node
from tests.lab.mail import LIMIT, Mailbox

UNITS = ("slipway-api.socket", "slipway-watch.service", "slipway-mail.timer")


def mailbox_of(lab: Laboratory) -> Mailbox:
    """Its server is to run on the switch."""
    address = lab.switch.address(253, 0)
    run(["ip", "-n", lab.switch.name, "address", "add", f"{address}/24", "dev", "br0"])
    return Mailbox(lab.folder / "mail", f"{address}:25", ("ip", "netns", "exec", lab.switch.name))


def watch(nodes: Sequence[Node], mailbox: Mailbox) -> None:
    """Have a node or a cluster look, and tell."""
    nodes[0].run(["slipway", "alerts", "set", "smarthost", mailbox.listens])
    nodes[0].run(["slipway", "alerts", "set", "mail", "admin@example.org"])
    for node in reversed(nodes):
        node.run(["systemctl", "enable", "--now", *UNITS])


def rounds(node: Node, count: int) -> None:
    """Wait until the node has looked so many more times."""
    seen = set()

    def enough() -> bool | None:
        seen.add(node.run(["stat", "--format=%y", str(collector.HEALTH_PATH)], check=False).stdout)
        return len(seen) > count or None

    wait_until(enough, count * LIMIT, f"{count} looks", where=node.name, interval=1)


def end_certificates(node: Node, count: int) -> None:
    """Cockpit has so many certificates that end in three days, from one moment to the next."""
    folder = node.root / certificates.COCKPIT_CERTIFICATE_DIR.relative_to("/")
    new = ["openssl", "req", "-x509", "-newkey", "ed25519", "-nodes", "-keyout", "/dev/null"]
    text = run([*new, "-days", "3", "-subj", "/CN=example.org"]).stdout
    for path in folder.glob("given-*"):
        path.unlink()
    for number in range(count):
        (folder / f"given-{number}.crt").write_text(text)
