"""The tables for the first-boot program and for webhooks.

[first-boot] and [post-installation-webhook] come from the Proxmox format. [webhook] is an
extension.
"""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.field_types import invalid_value_error
from agent.core.table import Fingerprint, conflict_error, omission_error
from installer.answers.table import AnswerTable, HttpUrl


def _token(value: SecretStr) -> SecretStr:
    if not re.fullmatch(r"[!-~]+", value.get_secret_value()):
        raise invalid_value_error("a token of ASCII characters without spaces")
    return value


class FirstBoot(AnswerTable):
    """A program that the node runs once, at its first boot."""

    source: Literal["from-iso", "from-url"] = Field(
        description="`from-iso` reads the program from the ISO image, `from-url` downloads it"
    )
    url: HttpUrl | None = Field(None, description="URL of the program; required with `from-url`")
    cert_fingerprint: Fingerprint | None = Field(
        None, description="SHA-256 fingerprint of the server's TLS certificate"
    )
    ordering: Literal["before-network", "network-online", "fully-up"] = Field(
        "fully-up", description="Boot stage at which the program runs"
    )

    @model_validator(mode="after")
    def _check_url(self) -> FirstBoot:
        if self.source == "from-url" and self.url is None:
            raise omission_error("source from-url needs url")
        return self


class PostInstallationWebhook(AnswerTable):
    """A Proxmox-compatible webhook that reports a successful installation."""

    url: HttpUrl = Field(description="URL that receives the HTTP POST")
    cert_fingerprint: Fingerprint | None = Field(
        None, description="SHA-256 fingerprint of the server's TLS certificate"
    )
    auth_token: SecretStr | None = Field(
        None, description="Sent in the request body as the field `token`"
    )


class Webhook(AnswerTable):
    """A webhook that reports the start, success or failure of an installation."""

    url: HttpUrl = Field(description="URL that receives the HTTP POSTs")
    cert_fingerprint: Fingerprint | None = Field(
        None, description="SHA-256 fingerprint of the server's TLS certificate"
    )
    token: Annotated[SecretStr, AfterValidator(_token)] | None = Field(
        None, description="Sent as `Authorization: Bearer TOKEN`; requires HTTPS"
    )
    bmc_url: HttpUrl | None = Field(
        None,
        description="HTTPS URL from which the node fetches its BMC after its join, with this token "
        "and fingerprint; the netboot server sets it",
    )

    @model_validator(mode="after")
    def _check_token(self) -> Webhook:
        if self.token is not None and not self.url.startswith("https://"):
            raise conflict_error("a token needs a URL that starts with https://")
        if self.bmc_url and not self.bmc_url.startswith("https://"):
            raise conflict_error("bmc-url must start with https://")
        return self
