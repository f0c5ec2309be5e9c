"""The table [transfers] of the cluster's configuration, and the route of one transfer."""

from __future__ import annotations

from collections.abc import Iterable
from dataclasses import dataclass
from ipaddress import ip_address, ip_network
from typing import Annotated, Literal

from pydantic import AfterValidator, Field

from agent.core.field_types import invalid_value_error
from agent.core.model import Model

TransferKind = Literal["migration", "replication"]


def _check_network(text: str) -> str:
    try:
        network = ip_network(text)
    except ValueError:
        network = None
    if network is None or network.num_addresses == 1 or "%" in text:
        raise invalid_value_error('a network, like "198.51.100.0/24" or "2001:db8:1::/64"')
    return str(network)


class TransferSettings(Model):
    """The settings of migration or of replication."""

    network: Annotated[str, AfterValidator(_check_network)] | None = Field(
        default=None,
        description="The network that carries the data. Each member needs one address in it.",
    )
    bandwidth_mib: int | None = Field(
        default=None,
        alias="bandwidth-mib",
        ge=1,
        le=1_000_000,
        strict=True,
        description="The bandwidth limit of each transfer, in MiB per second.",
    )

    def select_addresses(self, addresses: Iterable[str]) -> tuple[str, ...]:
        """Return the addresses that are in the network."""
        if self.network is None:
            return ()
        return tuple(x for x in addresses if ip_address(x) in ip_network(self.network))


class TransfersConfig(Model):
    """By default, transfers use the first cluster link and have no limit."""

    migration: TransferSettings = TransferSettings()
    replication: TransferSettings = TransferSettings()


@dataclass(frozen=True)
class Route:
    """How one transfer reaches a member.

    Attributes:
        address: The member's address on the dedicated network; empty for the first cluster link.
        bandwidth_mib: The limit in MiB per second; 0 for none.
    """

    address: str = ""
    bandwidth_mib: int = 0

    def build_ssh_options(self, node: str) -> tuple[str, ...]:
        """Return SSH's options as NAME=VALUE. The host key is still that of the member's name."""
        return (f"HostName={self.address}", f"HostKeyAlias={node}") if self.address else ()
