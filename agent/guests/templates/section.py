"""The section `template-sources` of the cluster's configuration."""

from __future__ import annotations

import re
from collections.abc import Iterator
from typing import Annotated, Literal

from pydantic import AfterValidator, Field, SecretStr

from agent.configuration import Section
from agent.configuration.store import list_member_names
from agent.core.field_types import PLAIN_NAME, invalid_value_error
from agent.core.node_entries import (
    EntryKey,
    NodeEntry,
    check_disjoint,
    parse_entry_name,
    select_for_node,
    take_over_entry,
)
from agent.core.operation import Secret
from agent.core.urls import insert_credentials, split_credentials
from agent.guests.templates import applied_sources
from agent.guests.templates.sources import require_verifiable_source
from agent.node import config
from agent.node.config import LINUX_CONTAINERS, TemplateSource

LOCATION = re.compile(r"https?://[^\s/?#@]+([/?#]\S*)?|/[^\x00-\x1f]*")


def _check_location(value: str) -> str:
    if not LOCATION.fullmatch(value):
        raise invalid_value_error("an HTTP or HTTPS URL without credentials, or an absolute path")
    return value


class SourceEntry(NodeEntry):
    """A source of container templates and cloud images."""

    kind: Literal["simplestreams", "aplinfo", "directory"] = Field(description="Source type")
    url: Annotated[str, AfterValidator(_check_location)] = Field(
        description="URL of the server, index or directory, or the path of a directory"
    )
    credentials: Secret | None = Field(None, description="USER:PASSWORD, encoded as in a URL")
    keyring: str = Field("", description="ASCII-armored OpenPGP keys that sign the index")
    ca: str = Field("", description="CA certificates in PEM format that are trusted for the URL")
    order: int = Field(0, description="Sources with a lower number are tried first")

    def to_source(self, name: str) -> TemplateSource:
        """Return the source with the credentials in its URL. Raises SlipwayError."""
        url = insert_credentials(
            self.url, self.credentials.get_secret_value() if self.credentials else ""
        )
        return TemplateSource(name=name, kind=self.kind, url=url, keyring=self.keyring, ca=self.ca)


SourceEntries = dict[str, SourceEntry]


def take_over_sources(entries: SourceEntries, node: str) -> SourceEntries:
    """Add this node's sources, unless it has only the default. Raises SlipwayError or OSError."""
    sources = applied_sources.select_sources(_read_own_sources())
    made = {x.name: _make_entry(x, 10 * number) for number, x in enumerate(sources, start=1)}
    valid = {name: entry for name, entry in made.items() if entry}
    # A list that the section cannot represent in full stays in node.toml.
    if sources == [LINUX_CONTAINERS] or len(valid) < len(sources):
        return entries
    for name, entry in valid.items():
        is_shared = not entry.url.startswith("/")
        entries = take_over_entry(
            entries, name, entry, node, list_member_names(), is_shared=is_shared
        )
    return entries


def _make_entry(source: TemplateSource, order: int) -> SourceEntry | None:
    url, credentials = split_credentials(source.url)
    is_valid = re.fullmatch(PLAIN_NAME, source.name) and LOCATION.fullmatch(url)
    if source.kind == "member" or not is_valid:
        return None
    return SourceEntry(
        kind=source.kind,
        url=url,
        credentials=SecretStr(credentials) if credentials else None,
        keyring=source.keyring,
        ca=source.ca,
        order=order,
    )


def _read_own_sources() -> tuple[TemplateSource, ...]:
    return (config.load().templates if config.PATH.exists() else config.TemplateConfig()).sources


def check_sources(old: SourceEntries, new: SourceEntries) -> Iterator[str]:
    """Refuse a new or changed source that cannot be used. Raises SlipwayError."""
    for key, entry in new.items():
        if old.get(key) == entry:
            continue
        if entry.url.startswith("/") and (entry.kind != "directory" or entry.credentials):
            yield f"the source {key} has a path, so it must be a directory without credentials"
        elif entry.credentials and re.search(r"[/?#\s]", entry.credentials.get_secret_value()):
            yield f"the credentials of the source {key} must be percent-encoded, as in a URL"
        else:
            require_verifiable_source(entry.to_source(parse_entry_name(key)))


def apply_sources(entries: SourceEntries, node: str) -> None:
    """Save the sources that this node uses. Raises SlipwayError or OSError."""
    own = sorted(select_for_node(entries, node).items(), key=lambda x: (x[1].order, x[0]))
    applied_sources.save_sources([x.to_source(name) for name, x in own], _read_own_sources())


SECTION = Section[SourceEntries](
    name="template-sources",
    type=Annotated[dict[EntryKey, SourceEntry], AfterValidator(check_disjoint)],
    default={},
    apply=apply_sources,
    check=check_sources,
    take_over=take_over_sources,
)
