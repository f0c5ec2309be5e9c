"""The messages of the enrolment protocol, and those between the endpoint and its helpers."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import BaseModel, ConfigDict, Field, field_validator

from agent.cluster.kit import KIT_ID
from agent.cluster.names import MAXIMUM_ADDRESSES, check_addresses
from agent.cluster.trust.token import ID, SHA256
from agent.core.errors import SlipwayError
from agent.core.field_types import NodeName

# A request is below 2 KiB; an answer with a sealed key below 16 KiB.
MAXIMUM_BYTES = 16384
KIT_PATH = "/v1/kit"

TokenId = Annotated[str, Field(pattern=f"^{ID}$")]
Secret = Annotated[str, Field(pattern=r"^[A-Za-z0-9_-]{43}$", repr=False)]
PcsdToken = Annotated[str, Field(pattern=r"^[A-Za-z0-9]{64}$", repr=False)]
Pem = Annotated[str, Field(max_length=8192, pattern=r"^-----BEGIN [A-Z ]+-----\n")]


class EnrolmentMessage(BaseModel):
    """An immutable message. Unknown keys are rejected, and no value is converted."""

    model_config = ConfigDict(frozen=True, extra="forbid", strict=True)


class MessageWithNodeAddresses(EnrolmentMessage):
    """The addresses of a node, one per link of the cluster."""

    addresses: list[str] = Field(min_length=1, max_length=MAXIMUM_ADDRESSES)

    @field_validator("addresses")
    @classmethod
    def _are_addresses(cls, value: list[str]) -> list[str]:
        try:
            return list(check_addresses(value))
        except SlipwayError as error:
            raise ValueError(error.message) from error


class EnrolRequest(MessageWithNodeAddresses):
    """POST /v1/enrol: exchange a token's secret for a certificate. `request` is a CSR (PEM)."""

    id: TokenId
    secret: Secret
    node: NodeName
    request: Pem


class GuestNameCheckRequest(EnrolmentMessage):
    """POST /v1/guests: check for guest names that the cluster already uses.

    `guests` holds identities by guest key; see agent.ownership.name_conflicts.
    """

    id: TokenId
    secret: Secret
    node: NodeName
    guests: dict[str, str]


class ReadyToJoinRequest(EnrolmentMessage):
    """POST /v1/ready, with the node's certificate: the node is ready to be added.

    Members authenticate to the node's pcsd with `pcsd_token`.
    """

    id: TokenId
    pcsd_token: PcsdToken


class RenewRequest(EnrolmentMessage):
    """POST /v1/renew, with the node's certificate: renew it for the same key and names."""


class KitInquiry(EnrolmentMessage):
    """POST /v1/kit: ask whether the kit `id` admits a node. `key` is its public key's digest."""

    id: str = Field(pattern=f"^{KIT_ID}$")
    node: NodeName
    key: str = Field(pattern=f"^{SHA256}$")


class KitInquiryCommand(KitInquiry):
    """The kit inquiry for the privileged helper."""

    command: Literal["kit"] = "kit"


class EnrolCommand(MessageWithNodeAddresses):
    """The enrol command for the privileged helper. `key` is the node's public key (PEM)."""

    command: Literal["enrol"] = "enrol"
    id: TokenId
    secret: Secret
    node: NodeName
    key: Pem


class CheckGuestNamesCommand(GuestNameCheckRequest):
    """The guest name check for the privileged helper."""

    command: Literal["guests"] = "guests"


class AddNodeCommand(EnrolmentMessage):
    """The command to add a node, for the privileged helper. TLS has verified `certificate`."""

    command: Literal["ready"] = "ready"
    id: TokenId
    pcsd_token: PcsdToken
    certificate: Pem


class RenewCommand(EnrolmentMessage):
    """The renew command for the privileged helper. TLS has verified `certificate`."""

    command: Literal["renew"] = "renew"
    certificate: Pem


class QdeviceCertificateCommand(EnrolmentMessage):
    """pcs's request for a quorum device certificate, for the privileged helper."""

    command: Literal["device"] = "device"
    which: Literal["authority", "cluster"]


class SignCommand(MessageWithNodeAddresses):
    """The command for the signer to issue a node certificate."""

    command: Literal["sign"] = "sign"
    node: NodeName
    key: Pem


class CreateCrlCommand(EnrolmentMessage):
    """The command for the signer to create a revocation list of serial numbers and times."""

    command: Literal["revoke"] = "revoke"
    revoked: list[tuple[int, int]]


class EncryptCaKeyCommand(EnrolmentMessage):
    """The command for the signer to encrypt the CA's key for one member."""

    command: Literal["seal"] = "seal"
    certificate: Pem


class EnrolmentResponse(EnrolmentMessage):
    """The response to any message, with an HTTP status.

    Attributes:
        leader: With status 421, the member (HOST:PORT) that can handle the request.
        certificate: PEM.
        revocations: PEM.
        authority: The CA's key, encrypted for the requesting node.
        quorate: False if the cluster has no quorum.
    """

    status: int = 200
    error: str | None = None
    leader: str | None = None
    certificate: str | None = None
    revocations: str | None = None
    authority: str | None = None
    quorate: bool = True
