"""A section with every kind of field."""

from __future__ import annotations

from ipaddress import IPv4Network
from typing import Annotated, Literal

from pydantic import Field

from agent.configuration import Section
from agent.core.model import Model
from agent.core.operation import Secret


class Account(Model):
    user: str
    password: Secret


class Share(Model):
    kind: Literal["share"] = "share"
    server_name: str = Field(alias="server-name")
    port: int = Field(445, ge=1)
    password: Secret | None = None
    networks: tuple[IPv4Network, ...] = ()
    accounts: tuple[Account, ...] = ()


class Folder(Model):
    kind: Literal["folder"] = "folder"
    comment: str = ""


def share(server="nas", **values):
    return Share.model_validate({"server-name": server, **values})


def make_section(name="share", **functions):
    entry = Annotated[Share | Folder, Field(discriminator="kind")]
    return Section(name=name, type=dict[str, entry], default={}, **functions)


def put(name, entry):
    return lambda old: old | {name: entry}
