"""The [alerts] table: where the node sends notifications."""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.alerts import fields
from installer.answers.system import Email
from installer.answers.table import Fingerprint, Table, conflict


def _secret(check: Callable[[str], str]) -> AfterValidator:
    return AfterValidator(lambda value: SecretStr(check(value.get_secret_value())))


Recipient = Annotated[Email, AfterValidator(fields.check_recipient)]
SecretAddress = Annotated[SecretStr, _secret(fields.check_url)]


class Alerts(Table):
    """Notification settings. A cluster uses the settings of its first node."""

    mail: tuple[Recipient, ...] | None = Field(
        None, description="E-mail addresses; default: `mailto`. An empty list for no mail"
    )
    sender: Annotated[str, AfterValidator(fields.check_sender)] | None = Field(
        None, description="Address that the node's mail comes from; default: root at its FQDN"
    )
    smarthost: Annotated[str, AfterValidator(fields.check_smarthost)] | None = Field(
        None, description="Server that sends the node's mail on, with `:PORT` when it is not 25"
    )
    smarthost_user: Annotated[str, AfterValidator(fields.check_user)] | None = Field(
        None, description="The node's user there"
    )
    smarthost_password: Annotated[SecretStr, _secret(fields.check_password)] | None = Field(
        None, description="Its password"
    )
    smarthost_fingerprint: Fingerprint | None = Field(
        None, description="SHA-256 of the server's certificate, which is not checked without it"
    )
    webhook: SecretAddress | None = Field(
        None, description="Address that each message is POSTed to"
    )
    webhook_format: fields.WebhookFormat | None = Field(
        None, description="Kind of the webhook's receiver; default: recognized by its address"
    )
    heartbeat: SecretAddress | None = Field(
        None, description="Address that is called once a minute while nothing is in danger"
    )

    @model_validator(mode="after")
    def _check_user(self) -> Alerts:
        if (self.smarthost_user is None) != (self.smarthost_password is None):
            raise conflict("smarthost-user and smarthost-password need each other")
        return self
