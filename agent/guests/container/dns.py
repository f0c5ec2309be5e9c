"""A container's own DNS settings, which are recorded in its configuration. Pure."""

from __future__ import annotations

from typing import Annotated

from pydantic import AfterValidator, Field

from agent.core.field_types import check_domain, parse_address
from agent.core.model import LenientModel
from agent.guest_model.container import ContainerConfig
from agent.guest_model.metadata import read_record, with_record

RECORD = "dns"
_Address = Annotated[str, AfterValidator(lambda text: str(parse_address(text)))]
NameServers = Annotated[tuple[_Address, ...], Field(max_length=8)]
SearchDomains = Annotated[
    tuple[Annotated[str, AfterValidator(check_domain)], ...], Field(max_length=8)
]


class DnsSettings(LenientModel):
    """Without `nameservers`, a container uses those of DHCP, or else those of its node."""

    nameservers: NameServers = ()
    search_domains: SearchDomains = ()


def read_dns(config: ContainerConfig) -> DnsSettings:
    """Return a container's DNS settings. Raises SlipwayError if the record is damaged."""
    return read_record(config, RECORD, DnsSettings) or DnsSettings()


def with_dns(config: ContainerConfig, dns: DnsSettings) -> ContainerConfig:
    """Replace a container's DNS settings."""
    return with_record(config, RECORD, dns)
