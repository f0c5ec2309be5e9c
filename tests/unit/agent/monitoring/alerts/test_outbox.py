"""No message blocks later ones, no channel blocks another, and a stuck queue is a problem."""

from __future__ import annotations

import time

import pytest

from agent.core.errors import TransientError
from agent.monitoring.alerts.errors import MessageRejectedError
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.health.model import DAY, HealthReport, NotificationDeliveryHealth
from agent.monitoring.overview.problems.health import evaluate_health
from tests.unit.agent.monitoring.alerts.servers import letter


def problems(now, **delivery):
    found = evaluate_health(
        "node1", HealthReport(time=now, delivery=NotificationDeliveryHealth(**delivery))
    )
    return {each.name: each.level for each in found}


def failing(error, got, word="poison"):
    def send(message):
        if word in message.title:
            raise error
        got.append(message.title)

    return send


@pytest.mark.parametrize(
    "error", [MessageRejectedError("400"), TransientError("500"), ValueError("s3cret"), OSError()]
)
def test_messages_that_always_fail_are_set_aside(error, tmp_path):
    outbox, mailed, posted = Outbox(tmp_path), [], []
    channels = {"mail": failing(error, mailed), "webhook": posted.append}
    for number, title in enumerate(("poison 1", "poison 2", "a", "b"), 1):
        outbox.put(letter(title, number), channels)
    outbox.flush(channels)
    assert len(posted) == 4
    for _ in range(10):
        outbox.flush(channels)
    assert mailed == ["a", "b"]
    kept = [path.read_text() for path in sorted((tmp_path / "rejected").iterdir())]
    assert "poison 1" in kept[0] and "poison 2" in kept[1] and "s3cret" not in "".join(kept)
    backlogs = outbox.backlogs()
    assert problems(time.time(), backlogs=backlogs) == {"node1/alerts/mail/rejected": "warning"}
    assert problems(time.time() + DAY + 1, backlogs=backlogs) == {}


@pytest.mark.parametrize("content", [b"", b"{", b"\xff\0", b"[]"])
def test_a_damaged_file_is_set_aside(content, tmp_path):
    outbox, got = Outbox(tmp_path), []
    (tmp_path / "00000000000.500-mail").write_bytes(content)
    (tmp_path / "mail.failure").write_bytes(content)
    outbox.put(letter("a"), {"mail": got.append})
    outbox.flush({"mail": got.append})
    assert got == [letter("a")] and "damaged" in outbox.backlogs()[0].reason


def test_a_long_outage_is_critical_and_loses_nothing(tmp_path):
    outbox, got = Outbox(tmp_path), []
    down = {"webhook": failing(TransientError("503"), got, "")}
    for number in range(20):
        outbox.put(letter(str(number), 1000 + number), down)
        outbox.flush(down)
    assert problems(1299, backlogs=outbox.backlogs()) == {}
    assert problems(1300, backlogs=outbox.backlogs()) == {"node1/alerts/webhook": "danger"}
    outbox.flush({"webhook": failing(None, got)})
    assert got == [str(number) for number in range(20)] and not list(tmp_path.iterdir())


def test_a_receiver_that_rejects_everything_is_critical_until_it_is_removed(tmp_path):
    outbox, channels = Outbox(tmp_path), {"webhook": failing(MessageRejectedError("400"), [], "")}
    outbox.put(letter("a", 1000), channels)
    outbox.flush(channels)
    assert problems(1300, backlogs=outbox.backlogs())["node1/alerts/webhook"] == "danger"
    outbox.flush({})
    assert "node1/alerts/webhook" not in problems(1300, backlogs=outbox.backlogs())


def test_mail_in_the_queue_of_dma_and_invalid_settings():
    assert problems(3599, spooled=0, alerts_in_spool=True) == {}
    assert problems(3600, spooled=0, alerts_in_spool=True) == {"node1/alerts/spool": "danger"}
    assert problems(3600, spooled=0) == {"node1/alerts/spool": "warning"}
    assert problems(0, invalid_settings=("mail: x",)) == {"node1/alerts/settings": "warning"}
