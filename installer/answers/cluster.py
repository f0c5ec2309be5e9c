"""The [cluster] and [stack] tables, which are extensions of the Proxmox format."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.values import ClusterName, Host, Name, parse_address, refuse
from installer.answers.addresses import LINK_NAME, LINK_NAME_LENGTH, check_link_name, parse_subnet
from installer.answers.table import Line, Table, WebAddress, conflict

# Corosync's transport knet has links 0 to 7.
MAXIMUM_LINKS = 8
# The largest supported cluster. A kit has a join token for every node except the first.
MAXIMUM_NODES = 32
LINK_WORD = re.compile(LINK_NAME)


def _normalize_link(value: str) -> str:
    """Normalize an IP address, a network or an interface name. Raises PydanticCustomError."""
    if LINK_WORD.fullmatch(value) and len(value) <= LINK_NAME_LENGTH:
        return check_link_name(value)
    for parse in (parse_address, parse_subnet):
        try:
            return str(parse(value))
        except ValueError:
            continue
    raise refuse('an address, a network or a link, like "192.0.2.1", "192.0.2.0/24" or "eno2"')


Place = Annotated[str, AfterValidator(_normalize_link)]


class QuorumDevice(Table):
    """Always rejected. Run `slipway cluster qdevice add` once the cluster has two members."""

    host: Host = Field(description="Address or name of the server")
    algorithm: Literal["ffsplit", "lms"] = Field("ffsplit", description="How it votes")


class Cluster(Table):
    """The node's cluster membership."""

    mode: Literal["none", "create", "join"] = Field(
        "none", description="Stay alone, create a new cluster, or join one"
    )
    name: ClusterName | None = Field(
        None, description="Name of the new cluster, up to 15 characters; for `create`"
    )
    token: SecretStr | None = Field(
        None, description="Join token that a member issued for this node; for `join`"
    )
    links: tuple[Place, ...] = Field(
        (),
        max_length=MAXIMUM_LINKS,
        description="Where this node reaches the others: for each link of the cluster its own "
        "address, the network, or the name of the interface; default: the management interface",
    )
    qdevice: QuorumDevice | None = Field(
        None,
        description="Quorum device; for `create`. Refused: a cluster gets it from `slipway cluster "
        "qdevice add` once it has two members",
    )
    authority: SecretStr | None = Field(
        None, description="Certificate and key of the cluster's CA, from a kit; for `create`"
    )
    tokens: tuple[Line, ...] = Field(
        (),
        max_length=MAXIMUM_NODES,
        description="What the first node knows of the others' join tokens, from a kit; for "
        "`create`",
    )
    ha: bool = Field(
        False,
        description="Switch fencing on, so that guests of a failed node can start on another; for "
        "`create`. Later: `slipway ha enable`",
    )

    @model_validator(mode="after")
    def _check_mode(self) -> Cluster:
        wanted = {"create": ("name",), "join": ("token",), "none": ()}[self.mode]
        fitting = {
            "create": ("name", "qdevice", "links", "authority", "tokens", "ha"),
            "join": ("token", "links"),
        }
        for key in wanted:
            if getattr(self, key) is None:
                raise conflict(f'mode "{self.mode}" needs {key}')
        for key in ("name", "token", "links", "qdevice", "authority", "tokens", "ha"):
            if getattr(self, key) and key not in fitting.get(self.mode, ()):
                raise conflict(f'{key} has no meaning with mode "{self.mode}"')
        if len(set(self.links)) != len(self.links):
            raise conflict("links has a value twice")
        if self.tokens and not self.authority:
            raise conflict("tokens needs authority: both come from one kit")
        return self


class AptSource(Table):
    """An APT source. Always rejected: add sources on the installed node."""

    name: Name = Field(description="Name of the file below /etc/apt/sources.list.d")
    types: tuple[Literal["deb", "deb-src"], ...] = Field(
        ("deb",), min_length=1, description="Packages, sources or both"
    )
    uris: tuple[WebAddress, ...] = Field(min_length=1, description="Addresses of the archive")
    suites: tuple[Line, ...] = Field(min_length=1, description="Suites")
    components: tuple[Line, ...] = Field((), description="Components; none for a flat archive")
    signed_by: str | None = Field(
        None,
        pattern=r"^\s*-----BEGIN PGP PUBLIC KEY BLOCK-----\n",
        description="The archive's key in ASCII armor; default: the keys of Debian",
    )


class Stack(Table):
    """The node's software stack. Any value other than the default is rejected."""

    profile: Name = Field(
        "kvm-ha", description="The stack on the installation medium, which has one"
    )
    packages: tuple[Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9+.-]+$")], ...] = Field(
        (), description="More packages. Refused: the medium has no others"
    )
    apt_sources: tuple[AptSource, ...] = Field(
        (),
        description="More sources of packages. Refused: add them on the node. For a "
        "mirror of Debian, see `system.debian-mirror`",
    )
