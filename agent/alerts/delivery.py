"""Applies the notification settings, and checks that the channels deliver."""

from __future__ import annotations

from agent.alerts import mail, settings, spool
from agent.alerts.outbox import Outbox
from agent.alerts.settings import Settings
from agent.health.model import Delivery, Health
from agent.node import config


def configure_mailer(chosen: Settings) -> None:
    """Apply the settings to dma, including its queued mail. Raises SlipwayError, OSError."""
    if mail.configure(chosen, config.load().fqdn):
        spool.stop_retries()


def check_delivery(_before: Health, _now: float) -> Delivery:
    """Report the notifications that this node has not delivered. Raises OSError."""
    chosen, errors = settings.read()
    return Delivery(
        backlogs=Outbox().backlogs(),
        spooled=spool.find_oldest(),
        alerts_in_spool=bool(chosen.mail and not chosen.smarthost),
        invalid_settings=errors,
    )
