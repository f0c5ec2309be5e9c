"""The description of a web certificate, and the settings with which ACME renews it."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field, IPvAnyAddress, model_validator

from agent.core.field_types import Port, check_absolute, check_domain, invalid_value_error
from agent.core.model import LenientModel, Model

HTTP_PORT = 80


def _check_name(name: str) -> str:
    domain = check_domain(name.removeprefix("*."))
    if "." not in domain or domain.rpartition(".")[2].isdigit():
        raise invalid_value_error('an FQDN, like "node1.example.org"')
    return name.lower()


class AcmeSettings(Model):
    """Where and how a certificate is ordered.

    Attributes:
        directory: The URL of the ACME server's directory.
        ca: PEM certificates that are trusted for that server instead of the system's CAs.
        dns_hook: The program that publishes DNS-01 challenges. Without it, HTTP-01 is used.
        http_address: Where HTTP-01 challenges are served; by default on all addresses.
    """

    names: Annotated[tuple[Annotated[str, AfterValidator(_check_name)], ...], Field(min_length=1)]
    directory: str = Field(pattern=r"^https://[!-?A-~]+$")
    email: str = Field("", pattern=r"^([A-Za-z0-9][A-Za-z0-9._%+=-]*@[A-Za-z0-9.-]+)?$")
    ca: str = ""
    dns_hook: Annotated[str, AfterValidator(check_absolute)] | None = None
    http_address: IPvAnyAddress | None = None
    http_port: Port = HTTP_PORT

    @model_validator(mode="after")
    def _check_challenge(self) -> AcmeSettings:
        if not self.dns_hook and any(name.startswith("*.") for name in self.names):
            raise ValueError("a wildcard name needs the DNS-01 challenge; add --dns-hook")
        if self.dns_hook and (self.http_address or self.http_port != HTTP_PORT):
            raise ValueError("--dns-hook cannot be combined with --http-address or --http-port")
        return self


class Certificate(LenientModel):
    """A server certificate. `starts` and `ends` are Unix times."""

    names: tuple[str, ...]
    issuer: str
    sha256: str
    starts: float
    ends: float

    @property
    def renewal_time(self) -> float:
        """The time from which only a third of the lifetime remains."""
        return self.ends - (self.ends - self.starts) / 3


class CertificateStatus(LenientModel):
    """The certificate that the web UI serves; none before Cockpit has created its own.

    Attributes:
        acme_directory: The ACME server that renews it, or an empty string.
        renews: The Unix time from which the timer renews it.
    """

    path: str = ""
    certificate: Certificate | None = None
    acme_directory: str = ""
    renews: float | None = None
