"""The unlock policy, as answer files and `slipway encryption rebind` state it."""

from __future__ import annotations

import re
from collections.abc import Collection, Iterator
from ipaddress import IPv4Address, IPv6Address, ip_address
from typing import Annotated, Literal, get_args
from urllib.parse import urlsplit

from pydantic import AfterValidator, Field, model_validator

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import invalid_value_error
from agent.core.merge_rules import applies_if
from agent.core.table import Table, conflict_error, omission_error

UnlockMode = Literal["tpm2", "tang", "tpm2-and-tang", "tpm2-or-tang", "passphrase"]
UNLOCK_MODES: tuple[UnlockMode, ...] = get_args(UnlockMode)
# The token grows with each server, and must fit into the LUKS header.
MAX_TANG_SERVERS = 8
TPM = "the TPM"
# The name of a Clevis pin, and its configuration.
Pin = tuple[str, dict[str, object]]


def _check_url(url: str) -> str:
    if not re.fullmatch(r"http://[\w.:\[\]]+[\w./~-]*", url, re.ASCII) or not _has_address(url):
        raise invalid_value_error(
            'a URL with http (not https) and an IP address, like "http://192.0.2.5:7500" or '
            '"http://[2001:db8::5]:7500"'
        )
    # Clevis appends this path itself.
    return url.rstrip("/").removesuffix("/adv")


def _has_address(url: str) -> bool:
    try:
        parts = urlsplit(url)
        return not ip_address(parts.hostname or "").is_link_local and parts.port != 0
    except ValueError:
        return False


def _check_thumbprint(thumbprint: str) -> str:
    if not re.fullmatch(r"[A-Za-z0-9_-]{43}", thumbprint):
        raise invalid_value_error("the 43 characters that tang-show-keys prints")
    return thumbprint


class TangServer(Table):
    """A Tang server."""

    url: Annotated[str, AfterValidator(_check_url)] = Field(
        description="URL of the server, with `http` and an IP address, because DNS may depend on "
        "the cluster"
    )
    thumbprint: Annotated[str, AfterValidator(_check_thumbprint)] = Field(
        description="Thumbprint of the server's signing key, from `tang-show-keys`"
    )

    @property
    def address(self) -> IPv4Address | IPv6Address:
        """The server's IP address."""
        return ip_address(urlsplit(self.url).hostname or "")

    @property
    def pin(self) -> dict[str, object]:
        """The configuration of Clevis's pin `tang`."""
        return {"url": self.url, "thp": self.thumbprint}


class UnlockPolicy(Table):
    """What unlocks the node's disks at boot."""

    unlock: UnlockMode = Field(
        description="What unlocks the disks at boot; see [what each mode protects against]"
        "(encryption.md#choose-a-mode)"
    )
    tang: tuple[TangServer, ...] = Field(
        (),
        max_length=MAX_TANG_SERVERS,
        description="Tang servers, of which any one is enough; required for the modes with `tang`",
        json_schema_extra=applies_if("unlock", *(mode for mode in UNLOCK_MODES if "tang" in mode)),
    )

    @model_validator(mode="after")
    def _check_servers(self) -> UnlockPolicy:
        if "tang" in self.unlock and not self.tang:
            raise omission_error(f'unlock "{self.unlock}" needs a Tang server')
        if "tang" not in self.unlock and self.tang:
            raise conflict_error(f'unlock "{self.unlock}" uses no Tang server')
        if len({server.url for server in self.tang}) != len(self.tang):
            raise conflict_error("a Tang server is listed twice")
        return self

    @property
    def pin(self) -> Pin | None:
        """The whole policy as a Clevis pin; None if a person unlocks the node."""
        any_server: dict[str, object] = {"t": 1, "pins": {"tang": [x.pin for x in self.tang]}}
        match self.unlock:
            case "passphrase":
                return None
            case "tpm2":
                return "tpm2", {}
            case "tang":
                return "sss", any_server
        # Without the nesting, two Tang servers would meet a threshold of two without the TPM.
        threshold = 2 if self.unlock == "tpm2-and-tang" else 1
        return "sss", {"t": threshold, "pins": {"tpm2": {}, "sss": any_server}}

    def list_factors(self) -> Iterator[tuple[str, Pin]]:
        """Yield the name and the pin of the TPM and of each Tang server that the policy uses."""
        if "tpm2" in self.unlock:
            yield TPM, ("tpm2", {})
        for server in self.tang:
            yield name_tang_server(server.url), ("tang", server.pin)

    def describe(self) -> str:
        """Return what unlocks the node, such as "the TPM and Tang at http://192.0.2.5"."""
        tang = f"Tang at {' or '.join(server.url for server in self.tang)}"
        return {
            "tpm2": TPM,
            "tang": tang,
            "tpm2-and-tang": f"{TPM} and {tang}",
            "tpm2-or-tang": f"{TPM} or {tang}",
            "passphrase": "a passphrase",
        }[self.unlock]


def name_tang_server(url: str) -> str:
    """Return how messages refer to a Tang server."""
    return f"the Tang server {url}"


def check_tang_is_outside(policy: UnlockPolicy, members: Collection[str], where: str) -> None:
    """Raise SlipwayError if all Tang servers are on the nodes that have these IP addresses."""
    addresses = [server.address for server in policy.tang]
    if addresses and all(each.is_loopback or str(each) in members for each in addresses):
        raise SlipwayError(
            "all Tang servers are on the cluster's own nodes, which could then never unlock after "
            "a power cut",
            where=where,
            hint="Add a Tang server that runs outside the cluster, and not in one of its guests.",
            code=ErrorCode.INVALID,
        )
