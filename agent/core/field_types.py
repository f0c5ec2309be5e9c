"""Patterns, validators and pydantic field types for names, addresses and paths."""

from __future__ import annotations

import re
from ipaddress import IPv4Address, IPv6Address, ip_address
from pathlib import Path
from typing import Annotated, TypeVar

from pydantic import AfterValidator, Field
from pydantic_core import PydanticCustomError

# The name of a node or container. Corosync, Pacemaker and DNS all accept this form.
NODE_NAME = r"[a-z0-9](?:[a-z0-9-]{0,61}[a-z0-9])?"
CLUSTER_NAME = r"[A-Za-z0-9][A-Za-z0-9-]{0,14}"
# Names of pools, storages and users end up in file names, units and LVM or ZFS names.
PLAIN_NAME = r"[a-z][a-z0-9_-]{0,30}"
# No component of a template's name starts with a dot.
TEMPLATE_NAME = r"[A-Za-z0-9][A-Za-z0-9._+~:-]*(?:/[A-Za-z0-9][A-Za-z0-9._+~:-]*)*"
DOMAIN_LABEL = re.compile(r"[A-Za-z0-9]([A-Za-z0-9-]{0,61}[A-Za-z0-9])?")
DOMAIN_LENGTH = 253

Address = IPv4Address | IPv6Address
AbsolutePath = TypeVar("AbsolutePath", str, Path)


def invalid_value_error(allowed: str) -> PydanticCustomError:
    """Return the error for an invalid value. `allowed` is a noun phrase for the valid ones."""
    return PydanticCustomError("refused", "{allowed}", {"allowed": allowed})


def parse_address(value: object) -> Address:
    """Parse a unicast IP address. Raises PydanticCustomError."""
    try:
        address = ip_address(value) if isinstance(value, str) else None
    except ValueError:
        address = None
    if address is None or getattr(address, "scope_id", None) is not None:
        raise invalid_value_error('an IP address, like "192.0.2.1" or "2001:db8::1"')
    if address.is_unspecified or address.is_multicast:
        raise invalid_value_error("the address of one host")
    return address


def check_domain(name: str) -> str:
    """Validate a DNS name of one or more labels. Raises PydanticCustomError."""
    if len(name) > DOMAIN_LENGTH or not all(
        DOMAIN_LABEL.fullmatch(label) for label in name.split(".")
    ):
        raise invalid_value_error('a DNS name, like "example.com"')
    return name


def check_host(value: str) -> str:
    """Validate an IP address or DNS name. Raises PydanticCustomError, a kind of ValueError."""
    for check in (parse_address, check_domain):
        try:
            check(value)
            return value
        except ValueError:
            continue
    raise invalid_value_error('an IP address or a name, like "192.0.2.1" or "server.example.com"')


def check_absolute(value: AbsolutePath) -> AbsolutePath:
    """Validate an absolute path without "..". Raises PydanticCustomError."""
    text = str(value)
    if not re.fullmatch(r"/[^\x00-\x1f]*", text) or ".." in text.split("/"):
        raise invalid_value_error("an absolute path")
    return value


NodeName = Annotated[str, Field(pattern=f"^{NODE_NAME}$")]
ClusterName = Annotated[str, Field(pattern=f"^{CLUSTER_NAME}$")]
Name = Annotated[str, Field(pattern=f"^{PLAIN_NAME}$")]
TemplateName = Annotated[str, Field(pattern=f"^{TEMPLATE_NAME}$")]
Host = Annotated[str, AfterValidator(check_host)]
Port = Annotated[int, Field(ge=1, le=65535)]
