"""Applies the notification settings, and checks that the channels deliver."""

from __future__ import annotations

from agent.monitoring.alerts import mail, settings, spool
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.health.model import HealthReport, NotificationDeliveryHealth
from agent.node import config


def configure_mailer(chosen: AlertSettings) -> None:
    """Apply the settings to dma, including its queued mail. Raises SlipwayError, OSError."""
    if mail.write_dma_config(chosen, config.load().fqdn):
        spool.terminate_dma_processes()


def read_delivery_health(_before: HealthReport, _now: float) -> NotificationDeliveryHealth:
    """Report the notifications that this node has not delivered. Raises OSError."""
    chosen, errors = settings.load_settings_and_errors()
    return NotificationDeliveryHealth(
        backlogs=Outbox().backlogs(),
        spooled=spool.find_oldest_queue_time(),
        alerts_in_spool=bool(chosen.mail and not chosen.smarthost),
        invalid_settings=errors,
    )
