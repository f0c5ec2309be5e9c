"""The channels as a whole: applying their settings, and checking that they deliver."""

from __future__ import annotations

from agent.alerts import mail, settings, spool
from agent.alerts.outbox import Outbox
from agent.alerts.settings import Settings
from agent.health.model import Delivery, Health
from agent.node import config


def configure_mailer(chosen: Settings) -> None:
    """Give dma these settings, also for mail that already waits. Raises SlipwayError, OSError."""
    if mail.configure(chosen, config.load().fqdn):
        spool.stop_retries()


def check_delivery(_before: Health, _now: float) -> Delivery:
    """What this node has not delivered. Raises OSError."""
    chosen, errors = settings.read()
    return Delivery(
        backlogs=Outbox().backlogs(),
        spooled=spool.find_oldest(),
        alerts_in_spool=bool(chosen.mail and not chosen.smarthost),
        invalid_settings=errors,
    )
