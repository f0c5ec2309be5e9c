"""A node whose mail server is down, and a person who wants silence.

SLIPWAY_OUTAGE_SECONDS=3600 keeps the server down for so long.
"""

from __future__ import annotations

import os
import time

import pytest

from agent.monitoring.alerts import outbox
from agent.monitoring.alerts.watch import CHECK_INTERVAL_SECONDS
from image.tryout.wait import wait_until
from tests.cluster.alerts import end_certificates, mailbox_of, rounds, watch
from tests.cluster.guests import start_libvirt
from tests.cluster.laboratory import Laboratory, record
from tests.cluster.members import read_json
from tests.cluster.node import Node
from tests.lab.mail import LIMIT, Mailbox

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

OUTAGE = float(os.environ.get("SLIPWAY_OUTAGE_SECONDS", CHECK_INTERVAL_SECONDS))


@pytest.fixture(scope="module")
def mailbox(lab: Laboratory) -> Mailbox:
    return mailbox_of(lab)


def problems(node: Node) -> str:
    return node.run(["slipway", "problems"], check=False).stdout


def test_a_silence_ends(lab: Laboratory, mailbox: Mailbox) -> None:
    node = lab.machine(1)
    start_libvirt(node)
    with mailbox.served():
        node.run(["slipway", "alerts", "silence", "node1/certificate", "2m"])
        (end,) = read_json(node, "alerts", "show")["silences"].values()
        end_certificates(node, 1)
        watch([node], mailbox)
        assert mailbox.wait_for("given-0.crt", since=end) >= 0


def test_nothing_is_lost_and_nothing_comes_twice(lab: Laboratory, mailbox: Mailbox) -> None:
    """Two problems begin and end meanwhile, and the node loses its power."""
    node, begin = lab.nodes[1], time.monotonic()
    for count in (2, 3, 1):
        end_certificates(node, count)
        rounds(node, 2)
    node.power_off()
    node.boot()
    rounds(node, round(OUTAGE / CHECK_INTERVAL_SECONDS))
    queue, down = node.root / outbox.OUTBOX_DIR.relative_to("/"), time.monotonic() - begin
    stuck = "alerts cannot be delivered by mail"
    wait_until(lambda: stuck in problems(node) or None, LIMIT, stuck, where=node.name, interval=10)
    with mailbox.served():
        wait_until(
            lambda: not any(queue.glob("*-mail")) or None, LIMIT, "all to be sent", where=node.name
        )
        record(test="mail server down", seconds=down, then=time.monotonic() - begin - down)
        rounds(node, 2)
    for words in ("given-1.crt", "given-2.crt"):
        assert len(mailbox.having(words)) == len(mailbox.having(words, "Resolved")) == 1
    assert stuck not in problems(node)


def test_the_test_waits_for_dma_and_shows_its_log(lab: Laboratory) -> None:
    """Without a smarthost. The mail goes to a local user, and then to a domain that has no DNS."""
    node = lab.nodes[1]
    node.run(["slipway", "alerts", "set", "smarthost"])
    node.run(["slipway", "alerts", "set", "mail", "nobody"])
    assert "delivery successful" in node.run(["slipway", "alerts", "test"]).stdout
    node.run(["slipway", "alerts", "set", "mail", "admin@example.invalid"])
    result = node.run(["slipway", "alerts", "test"], check=False)
    assert result.status == 1 and "mail: failed" in result.stdout and "DNS" in result.stdout
