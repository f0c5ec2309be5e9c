"""The [sign-in] table: login through an LDAP directory, and two-factor authentication."""

from __future__ import annotations

import re
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr, model_validator

from agent.core.values import refuse
from installer.answers.table import Line, OneOrMany, Table, conflict

# In sssd.conf and sudoers, these characters separate or quote names, or mark a numeric ID.
UNUSABLE = frozenset(',"\\@#%:=!+')


def _directory_server(value: str) -> str:
    if not re.fullmatch(r"ldaps?://([A-Za-z0-9.-]+|\[[0-9A-Fa-f:.]+\])(:\d{1,5})?/?", value):
        raise refuse('an LDAP server URI, like "ldaps://ldap.example.com"')
    return value


def _group(value: str) -> str:
    if not value.isprintable() or value != value.strip() or not value or set(value) & UNUSABLE:
        raise refuse(
            "the name of a group on one line, without any of " + " ".join(sorted(UNUSABLE))
        )
    return value


def _bind_password(value: SecretStr) -> SecretStr:
    text = value.get_secret_value()
    if not text or not text.isprintable() or text != text.strip():
        raise refuse("one line of printable text, without leading or trailing spaces")
    return value


Servers = Annotated[
    tuple[Annotated[str, AfterValidator(_directory_server)], ...],
    Field(min_length=1),
    OneOrMany(),
]
Groups = Annotated[tuple[Annotated[str, AfterValidator(_group)], ...], OneOrMany()]


class Directory(Table):
    """An LDAP directory or an Active Directory."""

    kind: Literal["ldap", "ldap-rfc2307bis", "ad"] = Field(
        description="Directory schema. `ldap` lists group members by name (`memberUid`, RFC "
        "2307), `ldap-rfc2307bis` by DN (`member`), and `ad` is Active Directory"
    )
    uri: Servers = Field(
        description="Server URIs in failover order: `ldaps://…`, or `ldap://…`, which uses "
        "StartTLS"
    )
    base: Line = Field(description='Search base DN, such as "dc=example,dc=com"')
    bind_dn: Line | None = Field(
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
    viewers: Groups = Field((), description="Groups with read-only access")
    operators: Groups = Field((), description="Groups that can view the status and operate guests")
    administrators: Groups = Field((), description="Groups with full administrative access")

    @property
    def groups(self) -> tuple[str, ...]:
        """All groups whose members may log in."""
        return tuple(dict.fromkeys((*self.viewers, *self.operators, *self.administrators)))

    @model_validator(mode="after")
    def _check_together(self) -> Directory:
        if (self.bind_dn is None) != (self.bind_password is None):
            raise conflict("bind-dn and bind-password must be set together")
        if not self.groups:
            raise conflict(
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
