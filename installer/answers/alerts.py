"""The [alerts] table: where the node sends notifications."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.table import Fingerprint, omission_error
from agent.monitoring.alerts import validators
from installer.answers.system import Email
from installer.answers.table import AnswerTable


def _secret(check: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda value: SecretStr(check(value.get_secret_value())))


MailRecipient = Annotated[Email, AfterValidator(validators.check_recipient)]
SecretUrl = Annotated[SecretStr, _secret(validators.check_url)]


class Alerts(AnswerTable):
    """Notification settings. A cluster uses those of one node, so give all its nodes the same."""

    mail: tuple[MailRecipient, ...] | None = Field(
        None,
        description="E-mail recipients; default: `global.mailto`. An empty list disables e-mail",
    )
    sender: Annotated[str, AfterValidator(validators.check_sender)] | None = Field(
        None, description="Sender address; default: root at the node's FQDN"
    )
    smarthost: Annotated[str, AfterValidator(validators.check_smarthost)] | None = Field(
        None, description="SMTP relay, as `HOST` or `HOST:PORT`; the default port is 25"
    )
    smarthost_user: Annotated[str, AfterValidator(validators.check_user)] | None = Field(
        None, description="User name for SMTP authentication"
    )
    smarthost_password: Annotated[SecretStr, _secret(validators.check_password)] | None = Field(
        None, description="Password for SMTP authentication"
    )
    smarthost_fingerprint: Fingerprint | None = Field(
        None,
        description="SHA-256 fingerprint of the relay's TLS certificate. Without it, the "
        "certificate's CA and name are verified",
    )
    webhook: SecretUrl | None = Field(
        None, description="URL that receives each notification as an HTTP POST"
    )
    webhook_format: validators.WebhookFormat | None = Field(
        None, description="Payload format of the webhook; default: detected from the URL"
    )
    heartbeat: SecretUrl | None = Field(
        None, description="URL that is requested once a minute while there is no critical alert"
    )

    @model_validator(mode="after")
    def _check_user(self) -> Alerts:
        if (self.smarthost_user is None) != (self.smarthost_password is None):
            raise omission_error("smarthost-user and smarthost-password must be set together")
        return self
