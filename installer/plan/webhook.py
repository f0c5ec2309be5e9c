"""Pass the [webhook] settings to the agent, which reports the progress of the first boot."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping

from pydantic import SecretStr

from agent.node import config
from installer.answers.hooks import Webhook
from installer.plan.model import WriteSecret

SECRET_NAME = "webhook"


def serialize_webhook_settings(hook: Webhook | None) -> Mapping[str, SecretStr]:
    """Return the settings as JSON, under the name that the WriteSecret action uses."""
    if hook is None:
        return {}
    token = hook.token.get_secret_value() if hook.token else ""
    target = {"url": hook.url, "fingerprint": hook.cert_fingerprint or "", "token": token}
    target |= {"bmc_url": hook.bmc_url} if hook.bmc_url else {}
    return {SECRET_NAME: SecretStr(json.dumps(target))}


def plan_webhook_file(hook: Webhook | None) -> Iterator[WriteSecret]:
    """Yield the action that writes the settings for the agent."""
    if hook:
        yield WriteSecret(path=str(config.WEBHOOK), secret=SECRET_NAME)
