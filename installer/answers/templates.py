"""The [templates] table: container templates and their download sources."""

from __future__ import annotations

from pathlib import PurePosixPath
from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, TypeAdapter, model_validator

from agent.core.field_types import Name, TemplateName
from agent.core.table import SingleLine, conflict_error
from agent.node.config import LINUX_CONTAINERS
from installer.answers.table import MASK_CREDENTIALS, AnswerTable, HttpUrl

TemplateSourceKind = Literal["simplestreams", "aplinfo", "directory"]


def _check_location(value: str) -> str:
    if PurePosixPath(value).is_absolute():
        return value
    address: str = TypeAdapter(HttpUrl).validate_python(value)
    return address


class TemplateSource(AnswerTable):
    """A download source for container templates."""

    name: Name = Field(description="Name of the source")
    kind: TemplateSourceKind = Field(
        description="Source type: an image server (`simplestreams`), an appliance index "
        "(`aplinfo`), or a directory with SHA256SUMS (`directory`)"
    )
    url: Annotated[SingleLine, AfterValidator(_check_location), MASK_CREDENTIALS] = Field(
        description="URL of the server, index or directory. A `directory` may also be an absolute "
        "path on the node. Credentials (`https://USER:PASSWORD@…`) are stored where "
        "only root can read them"
    )
    keyring: str | None = Field(
        None,
        pattern=r"^\s*-----BEGIN PGP PUBLIC KEY BLOCK-----\n",
        description="ASCII-armored OpenPGP keys that sign the index; required for `aplinfo`, and "
        "for a directory over plain HTTP",
    )
    ca: str | None = Field(
        None,
        pattern=r"^\s*-----BEGIN CERTIFICATE-----\n",
        description="CA certificates in PEM format that are trusted for the URL instead of the "
        "system's CAs",
    )

    @model_validator(mode="after")
    def _check_verifiable(self) -> TemplateSource:
        if self.kind == "simplestreams" and self.keyring:
            raise conflict_error("simplestreams has no signature that a keyring could check")
        if self.kind == "aplinfo" and not self.keyring:
            raise conflict_error("an aplinfo index is signed: keyring is missing")
        if self.kind != "directory" and not self.url.startswith(("http://", "https://")):
            raise conflict_error("only a directory may be a path of the node")
        if self.url.startswith("http://") and not self.keyring:
            raise conflict_error(
                "without TLS (https) or a keyring the catalogue cannot be verified"
            )
        return self


def _default_sources() -> tuple[TemplateSource, ...]:
    known: dict[str, Any] = LINUX_CONTAINERS.model_dump(exclude_defaults=True)
    return (TemplateSource(**known),)


class Templates(AnswerTable):
    """Container templates that the node downloads at its first boot."""

    fetch: tuple[TemplateName, ...] = Field(
        (), description='Names of the templates to download, such as "debian/13/amd64"'
    )
    sources: tuple[TemplateSource, ...] = Field(
        _default_sources(),
        description="Download sources, tried in this order; default: linuxcontainers.org",
    )

    @model_validator(mode="after")
    def _check_names(self) -> Templates:
        names = [source.name for source in self.sources]
        if len(set(names)) != len(names):
            raise conflict_error("two sources have the same name")
        return self
