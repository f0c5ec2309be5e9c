"""The [cluster] and [stack] tables, which are extensions of the Proxmox format."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.field_types import ClusterName, Host, Name, invalid_value_error, parse_address
from agent.core.merge_rules import applies_if
from agent.core.table import SingleLine, conflict_error, omission_error
from agent.network.node.tables.addresses import (
    LINK_NAME_PATTERN,
    MAX_LINK_NAME_LENGTH,
    check_interface_name,
    parse_subnet,
)
from installer.answers.table import RETIRED, AnswerTable, HttpUrl

# Corosync's transport knet has links 0 to 7.
MAXIMUM_LINKS = 8
# The largest supported cluster. A kit has a join token for every node except the first.
MAXIMUM_NODES = 32
LINK_NAME_REGEX = re.compile(LINK_NAME_PATTERN)


def _normalize_link(value: str) -> str:
    """Normalize an IP address, a network or an interface name. Raises PydanticCustomError."""
    if LINK_NAME_REGEX.fullmatch(value) and len(value) <= MAX_LINK_NAME_LENGTH:
        return check_interface_name(value)
    for parse in (parse_address, parse_subnet):
        try:
            return str(parse(value))
        except ValueError:
            continue
    raise invalid_value_error(
        'an IP address, a network or an interface, like "192.0.2.1", "192.0.2.0/24" or "eno2"'
    )


ClusterLinkSpec = Annotated[str, AfterValidator(_normalize_link)]


class QuorumDevice(AnswerTable):
    """Always rejected. Run `slipway cluster qdevice add` once the cluster has two members."""

    host: Host = Field(
        description="Always rejected. Pass the corosync-qnetd server to `slipway cluster qdevice "
        "add` instead"
    )
    algorithm: Literal["ffsplit", "lms"] = Field(
        "ffsplit",
        description="Always rejected. Set the algorithm when you add the device instead",
    )


class Cluster(AnswerTable):
    """The node's cluster membership."""

    mode: Literal["none", "create", "join", "form"] = Field(
        "none",
        description="`none` installs a standalone node, `create` creates a cluster, `join` "
        "joins one, and `form` forms one together with the other nodes of a kit",
    )
    kit: SecretStr | None = Field(
        None,
        description="The cluster's name, members, addresses and first key, written by `slipway "
        "kit`; required with `form`",
        json_schema_extra=applies_if("mode", "form"),
    )
    name: ClusterName | None = Field(
        None,
        description="Name of the new cluster, up to 15 characters; required with `create`",
        json_schema_extra=applies_if("mode", "create"),
    )
    token: SecretStr | None = Field(
        None,
        description="Join token for this node, from `slipway token create` or `slipway kit`; "
        "required with `join`",
        json_schema_extra=applies_if("mode", "join"),
    )
    links: tuple[ClusterLinkSpec, ...] = Field(
        (),
        max_length=MAXIMUM_LINKS,
        description="Corosync links. Each entry is this node's IP address, a network, or an "
        "interface name; default: the management interface. With `form`, it must include the "
        "kit's links; further ones are added when all nodes have booted",
        json_schema_extra=applies_if("mode", "create", "join", "form"),
    )
    qdevice: QuorumDevice | None = Field(
        None,
        description="**Always rejected.** Add a quorum device with `slipway cluster qdevice add` "
        "once the cluster has two members",
        json_schema_extra=RETIRED,
    )
    authority: SecretStr | None = Field(
        None,
        description="Certificate and private key of the cluster's CA, written by `slipway kit`; "
        "only with `create`",
        json_schema_extra=applies_if("mode", "create"),
    )
    tokens: tuple[SingleLine, ...] = Field(
        (),
        max_length=MAXIMUM_NODES,
        description="Records of the other nodes' join tokens, written by `slipway kit`; only with "
        "`create`",
        json_schema_extra=applies_if("mode", "create"),
    )
    ha: bool = Field(
        False,
        description="Enable fencing, so that HA-managed guests can fail over; only with `create` "
        "or `form`. To enable it later, run `slipway ha enable`",
        json_schema_extra=applies_if("mode", "create", "form"),
    )

    @model_validator(mode="after")
    def _check_mode(self) -> Cluster:
        wanted = {"create": ("name",), "join": ("token",), "form": ("kit",), "none": ()}
        fitting = {
            "create": ("name", "qdevice", "links", "authority", "tokens", "ha"),
            "join": ("token", "links"),
            "form": ("kit", "links", "ha"),
        }
        for key in wanted[self.mode]:
            if getattr(self, key) is None:
                raise omission_error(f'mode "{self.mode}" needs {key}')
        for key in ("name", "kit", "token", "links", "qdevice", "authority", "tokens", "ha"):
            if getattr(self, key) and key not in fitting.get(self.mode, ()):
                error = conflict_error if "mode" in self.model_fields_set else omission_error
                raise error(f'{key} has no meaning with mode "{self.mode}"')
        if len(set(self.links)) != len(self.links):
            raise conflict_error("links has a duplicate value")
        if self.tokens and not self.authority:
            raise omission_error("tokens needs authority: both come from one kit")
        return self


class AptSource(AnswerTable):
    """An APT source. Always rejected: add sources on the installed node."""

    name: Name = Field(description="Always rejected. File name in /etc/apt/sources.list.d")
    types: tuple[Literal["deb", "deb-src"], ...] = Field(
        ("deb",),
        min_length=1,
        description="Always rejected. Binary packages, source packages or both",
    )
    uris: tuple[HttpUrl, ...] = Field(
        min_length=1, description="Always rejected. URLs of the repository"
    )
    suites: tuple[SingleLine, ...] = Field(
        min_length=1, description="Always rejected. Suites of the repository"
    )
    components: tuple[SingleLine, ...] = Field(
        (), description="Always rejected. Components of the repository"
    )
    signed_by: str | None = Field(
        None,
        pattern=r"^\s*-----BEGIN PGP PUBLIC KEY BLOCK-----\n",
        description="Always rejected. ASCII-armored signing key",
    )


class Stack(AnswerTable):
    """The software stack that the answer file was written for."""

    profile: Name = Field(
        "kvm-ha",
        description="Name of the [stack](stacks.md). If the key is present, a medium with another "
        "stack refuses the installation",
    )
    packages: tuple[Annotated[str, Field(pattern=r"^[a-z0-9][a-z0-9+.-]+$")], ...] = Field(
        (), description="Always rejected. List packages in a stack file", json_schema_extra=RETIRED
    )
    apt_sources: tuple[AptSource, ...] = Field(
        (),
        description="Always rejected. Add APT sources to the files of a stack",
        json_schema_extra=RETIRED,
    )
