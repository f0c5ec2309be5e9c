"""How a BMC is reached, and what it reports about its server."""

from __future__ import annotations

import hashlib
import re
from typing import Annotated, Literal, Self
from urllib.parse import urlsplit
from uuid import UUID

from pydantic import AfterValidator, Field, model_validator

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.field_types import NodeName, check_host, invalid_value_error
from agent.core.model import LenientModel
from agent.core.operation import Secret
from agent.core.server_identity import list_uuid_byte_order_variants
from agent.core.table import Fingerprint, SingleLine, Table, conflict_error

BootDevice = Literal["network", "media"]
Identifier = Literal["both", "uuid", "serial"]
_URL = re.compile(r"https://[^/@?#]+(/redfish/v1/Systems/[\w.~:-]+)?|ipmi://[^/@?#]+", re.ASCII)


def _check_url(text: str) -> str:
    url = re.sub(r"(/redfish/v1(/Systems)?)?/?$", "", text)
    try:
        parts = urlsplit(url)
        if _URL.fullmatch(url) and parts.port != 0 and check_host(parts.hostname or ""):
            return url
    except ValueError:
        pass
    raise invalid_value_error('"https://HOST" for Redfish, or "ipmi://HOST"')


BmcUrl = Annotated[str, AfterValidator(_check_url)]


class BmcAddress(Table):
    """Where a BMC is."""

    url: BmcUrl = Field(
        description="`https://HOST` for Redfish, or `ipmi://HOST`. If the BMC has several servers, "
        "add the path of one, such as `/redfish/v1/Systems/2`"
    )
    fingerprint: Fingerprint | None = Field(
        None,
        description="SHA-256 fingerprint of the BMC's certificate; required unless a CA that this "
        "host trusts has signed it",
    )

    @property
    def is_ipmi(self) -> bool:
        return self.url.startswith("ipmi:")

    @model_validator(mode="after")
    def _check_fingerprint(self) -> Self:
        if self.is_ipmi and self.fingerprint:
            raise conflict_error("IPMI has no certificate; remove the fingerprint")
        return self


class Bmc(BmcAddress):
    """A BMC with its account."""

    username: SingleLine
    password: Secret

    def compute_digest(self) -> str:
        """Identify this login, with its password."""
        text = f"{self.model_dump(exclude={'password'})} {self.password.get_secret_value()}"
        return hashlib.sha256(text.encode()).hexdigest()


class NodeBmc(Bmc):
    """The BMC of a node.

    Attributes:
        compare: What the BMC and the node's firmware must report alike.
        verified: When a command last logged in. A new value lets nodes try a rejected login again.
    """

    compare: Identifier = "both"
    verified: int = 0


NodeBmcs = dict[NodeName, NodeBmc]


class Identity(LenientModel):
    """What identifies a server. Unknown values are empty."""

    uuid: str = ""
    serial: str = ""
    macs: tuple[str, ...] = ()

    def __str__(self) -> str:
        named = (("serial number", self.serial), ("UUID", self.uuid))
        text = " and ".join(f"{name} {value}" for name, value in named if value)
        return text or (f"MAC address {self.macs[0]}" if self.macs else "no identity")

    @property
    def uuids(self) -> tuple[str, ...]:
        """Its UUID in the byte orders of SMBIOS, of RFC 4122 and of IPMI's specification."""
        variants = list_uuid_byte_order_variants(self.uuid)
        return (*variants, *(str(UUID(bytes=UUID(x).bytes[::-1])) for x in variants[1:]))

    def select(self, identifier: Identifier) -> Identity:
        """Return it with only these values."""
        if identifier == "both":
            return self
        return Identity(uuid=self.uuid) if identifier == "uuid" else Identity(serial=self.serial)

    def is_same(self, other: Identity) -> bool:
        """Return whether something agrees, and neither the serial number nor the UUID differs."""
        results = []
        if self.uuid and other.uuid:
            results.append(self.uuid in other.uuids or other.uuid in self.uuids)
        if self.serial and other.serial:
            results.append(self.serial == other.serial)
        return all(results) if results else not set(self.macs).isdisjoint(other.macs)


class BmcError(SlipwayError):
    """A BMC did not do what it was asked."""

    code = ErrorCode.UNAVAILABLE


class LoginRejectedError(BmcError):
    """A BMC has rejected a login. Repeating it could lock the account."""

    code = ErrorCode.INVALID

    def __init__(self, bmc: Bmc, reason: str = "the user name or the password is wrong") -> None:
        super().__init__(f"the BMC rejects the login of {bmc.username}: {reason}", where=bmc.url)


class WrongServerError(BmcError):
    """A BMC controls another server than the intended one."""

    code = ErrorCode.CONFLICT

    def __init__(self, bmc: Bmc, found: Identity, expected: object) -> None:
        super().__init__(
            f"the BMC reports a server with {found}, but the intended one has {expected}",
            where=bmc.url,
            hint="Nothing was changed. Check the BMC's address.",
        )
