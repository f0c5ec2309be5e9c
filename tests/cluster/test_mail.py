"""A node whose mail server is down, and a person who wants silence.

SLIPWAY_OUTAGE_SECONDS=3600 keeps the server down for so long.
"""

from __future__ import annotations

import os
import time

import pytest

from agent.commands.watch import SECONDS
from tests.cluster.alerts import end_certificates, mailbox_of, rounds, watch
from tests.cluster.guests import start_libvirt
from tests.cluster.laboratory import Laboratory, record
from tests.cluster.members import said
from tests.lab.mail import LIMIT, Mailbox
from tests.lab.wait import until

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

OUTAGE = float(os.environ.get("SLIPWAY_OUTAGE_SECONDS", SECONDS))


@pytest.fixture(scope="module")
def mailbox(lab: Laboratory) -> Mailbox:
    return mailbox_of(lab)


def test_a_silence_ends(lab: Laboratory, mailbox: Mailbox) -> None:
    node = lab.machine(1)
    start_libvirt(node)
    with mailbox.served():
        node.run(["slipway", "alerts", "silence", "node1/certificate", "2m"])
        (end,) = said(node, "alerts", "show")["silences"].values()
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
    rounds(node, round(OUTAGE / SECONDS))
    spool, down = node.root / "var/spool/dma", time.monotonic() - begin
    with mailbox.served():
        until(lambda: not any(spool.glob("Q*")) or None, LIMIT, "all to be sent", where=node.name)
        record(test="mail server down", seconds=down, then=time.monotonic() - begin - down)
        rounds(node, 2)
    for words in ("given-1.crt", "given-2.crt"):
        assert len(mailbox.having(words)) == len(mailbox.having(words, "Over")) == 1
