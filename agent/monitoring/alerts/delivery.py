"""Applies the notification settings, and checks that the channels deliver."""

from __future__ import annotations

from agent.monitoring.alerts import mail, settings, smarthost_trust, spool
from agent.monitoring.alerts.outbox import Outbox
from agent.monitoring.alerts.settings import AlertSettings
from agent.monitoring.health.model import HealthReport, NotificationDeliveryHealth
from agent.node import config


def configure_mailer(chosen: AlertSettings) -> None:
    """Apply the settings to dma, including its queued mail. Raises SlipwayError, OSError."""
    verified = smarthost_trust.read_verification(chosen).fingerprint
    if mail.write_dma_config(chosen, config.load().fqdn, verified):
        spool.terminate_dma_processes()


def follow_smarthost_certificate(now: float) -> None:
    """Give dma the smarthost's current certificate if trusted. Raises SlipwayError, OSError."""
    if smarthost_trust.verify_if_due(settings.load(), now):
        # The settings may have changed while the server was answering.
        configure_mailer(settings.load())


def read_delivery_health(_before: HealthReport, _now: float) -> NotificationDeliveryHealth:
    """Report the notifications that this node has not delivered. Raises OSError."""
    chosen, errors = settings.load_settings_and_errors()
    verification = smarthost_trust.read_verification(chosen)
    return NotificationDeliveryHealth(
        backlogs=Outbox().backlogs(),
        spooled=spool.find_oldest_queue_time(),
        alerts_in_spool=bool(chosen.mail and not chosen.smarthost),
        invalid_settings=errors,
        untrusted_smarthost=verification.error,
        smarthost_needs_sni=verification.needs_sni,
    )
