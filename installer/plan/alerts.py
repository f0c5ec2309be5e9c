"""Plan the node's notification settings from [alerts]."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping

from pydantic import SecretStr

from agent.node import config
from installer.answers.alerts import Alerts
from installer.plan.model import WriteSecret

SECRET_NAME = "alerts"


def serialize_alert_settings(alerts: Alerts | None) -> Mapping[str, SecretStr]:
    """Return the settings as JSON, under the name that the WriteSecret action uses."""
    if alerts is None:
        return {}
    given = alerts.model_dump(exclude_none=True).items()
    plain = {k: v.get_secret_value() if isinstance(v, SecretStr) else v for k, v in given}
    return {SECRET_NAME: SecretStr(json.dumps(plain))}


def plan_alerts_file(alerts: Alerts | None) -> Iterator[WriteSecret]:
    """Yield the action that writes the settings. Without settings, the node mails root."""
    if alerts is not None:
        yield WriteSecret(path=str(config.ALERTS), secret=SECRET_NAME)
