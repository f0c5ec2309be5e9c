"""The [sign-in] table: login through an LDAP directory, and two-factor authentication."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.field_types import NodeName, invalid_value_error
from agent.core.table import OneOrMany, SingleLine, Table, omission_error

# In sssd.conf and sudoers, these characters separate or quote names, or mark a numeric ID.
FORBIDDEN_GROUP_CHARACTERS = frozenset(',"\\@#%:=!+')


def _directory_server(value: str) -> str:
    if not re.fullmatch(r"ldaps?://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:\d{1,5})?/?", value):
        raise invalid_value_error('an LDAP server URI, like "ldaps://ldap.example.com"')
    return value


def _group(value: str) -> str:
    if (
        not value.isprintable()
        or value != value.strip()
        or not value
        or set(value) & FORBIDDEN_GROUP_CHARACTERS
    ):
        raise invalid_value_error(
            "the name of a group on one line, without any of "
            + " ".join(sorted(FORBIDDEN_GROUP_CHARACTERS))
        )
    return value


def _bind_password(value: SecretStr) -> SecretStr:
    if type(value) is not SecretStr:
        # The configuration validated this secret when it stored it, and loads it only on demand.
        return value
    text = value.get_secret_value()
    if not text or not text.isprintable() or text != text.strip():
        raise invalid_value_error("one line of printable text, without leading or trailing spaces")
    return value


LdapUris = Annotated[
    tuple[Annotated[str, AfterValidator(_directory_server)], ...],
    Field(min_length=1),
    OneOrMany(),
]
GroupNames = Annotated[tuple[Annotated[str, AfterValidator(_group)], ...], OneOrMany()]


class Directory(Table):
    """An LDAP directory or an Active Directory."""

    kind: Literal["ldap", "ldap-rfc2307bis", "ad"] = Field(
        description="Directory schema. `ldap` lists group members by name (`memberUid`, RFC "
        "2307), `ldap-rfc2307bis` by DN (`member`), and `ad` is Active Directory"
    )
    uri: LdapUris = Field(
        description="Server URIs in failover order: `ldaps://…`, or `ldap://…`, which uses "
        "StartTLS"
    )
    base: SingleLine = Field(description='Search base DN, such as "dc=example,dc=com"')
    bind_dn: SingleLine | None = Field(
        None, description="DN that the node binds as; default: anonymous bind"
    )
    bind_password: Annotated[SecretStr, AfterValidator(_bind_password)] | None = Field(
        None, description="Password for `bind-dn`"
    )
    ca: str | None = Field(
        None,
        pattern=r"^\s*-----BEGIN CERTIFICATE-----\n",
        description="CA certificates in PEM format that are trusted for the servers instead of "
        "the system's CAs",
    )
    viewers: GroupNames = Field((), description="Groups with read-only access")
    operators: GroupNames = Field(
        (), description="Groups that can view the status and operate guests"
    )
    administrators: GroupNames = Field((), description="Groups with full administrative access")

    @property
    def groups(self) -> tuple[str, ...]:
        """All groups whose members may log in."""
        return tuple(dict.fromkeys((*self.viewers, *self.operators, *self.administrators)))

    @model_validator(mode="after")
    def _check_together(self) -> Directory:
        if (self.bind_dn is None) != (self.bind_password is None):
            raise omission_error("bind-dn and bind-password must be set together")
        if not self.groups:
            raise omission_error(
                "no directory user could log in: add a group to viewers, operators or "
                "administrators"
            )
        return self


class SignIn(Table):
    """Login for directory users, and two-factor authentication."""

    second_factor: Literal["none", "totp"] = Field(
        "none",
        description="Two-factor authentication. With `totp`, password logins over SSH and in the "
        "web UI also require a code from an authenticator app",
    )
    directory: Directory | None = Field(
        None, description="LDAP directory or Active Directory whose users may log in"
    )


class ClusterSignIn(SignIn):
    """The settings of all nodes. An entry of `nodes` replaces all of them on one node."""

    nodes: dict[NodeName, SignIn] = {}

    def for_node(self, node: str) -> SignIn:
        """Return the settings that apply to a node."""
        common = SignIn(second_factor=self.second_factor, directory=self.directory)
        return self.nodes.get(node, common)
