"""Problems with the delivery of alerts."""

from __future__ import annotations

from agent.monitoring.health.model import DAY, HealthReport, NotificationBacklog
from agent.monitoring.overview.model import AlertLevel
from agent.monitoring.overview.problems.common import Findings

# Seconds after which a message is overdue. dma pauses longer, and greylisting delays it further.
OUTBOX_OVERDUE, SPOOL_OVERDUE = 300.0, 3600.0


def find_notification_problems(seen: HealthReport) -> Findings:
    """Yield problems for stuck queues, rejected messages, the relay and ignored settings."""
    delivery = seen.delivery
    for backlog in delivery.backlogs:
        yield from _evaluate_backlog(backlog, seen.time)
    if delivery.spooled is not None and seen.time - delivery.spooled >= SPOOL_OVERDUE:
        level: AlertLevel = "danger" if delivery.alerts_in_spool else "warning"
        what = "mail has been waiting in dma's queue for more than an hour"
        yield "alerts/spool", level, what, "mailq; journalctl --facility=mail"
    if delivery.untrusted_smarthost:
        what = f"no mail can be sent: {delivery.untrusted_smarthost}"
        yield "alerts/smarthost", "danger", what, "slipway alerts set smarthost-fingerprint SHA256"
    if delivery.smarthost_needs_sni:
        what = (
            "the mail of smartd, mdadm and ZFS stays queued, because dma sends no SNI, and the "
            "smarthost's default certificate is not trusted for its name"
        )
        todo = "slipway alerts set smarthost NAME_IN_THAT_CERTIFICATE:PORT"
        yield "alerts/smarthost-sni", "warning", what, todo
    if delivery.invalid_settings:
        what = f"invalid alert settings are ignored: {'; '.join(delivery.invalid_settings)}"
        yield "alerts/settings", "warning", what, "slipway alerts set KEY VALUE"


def _evaluate_backlog(backlog: NotificationBacklog, now: float) -> Findings:
    name, channel = f"alerts/{backlog.channel}", backlog.channel
    # After the clock was set back, an old message lies in the future.
    if backlog.since is not None and abs(now - backlog.since) >= OUTBOX_OVERDUE:
        what = f"alerts cannot be delivered by {channel}: {backlog.error or 'the queue is stuck'}"
        yield name, "danger", what, "slipway alerts test"
    if backlog.rejected is not None and now - backlog.rejected < DAY:
        what = f"an alert for {channel} is undeliverable and was set aside: {backlog.reason}"
        yield f"{name}/rejected", "warning", what, "ls /var/lib/slipway/alerts/outbox/rejected"
