"""Load and validate a site file, and report its errors with line numbers."""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import dataclass
from functools import cache, cached_property
from pathlib import Path
from typing import Any

import jinja2
from pydantic import ValidationError

from agent.core.bounded import read_bounded
from agent.core.errors import SlipwayError
from agent.core.key_positions import KeyPath
from image.serve.reserved import ReservedAddresses, collect_reserved_addresses
from image.serve.site import Site
from image.serve.templates import ENVIRONMENT
from installer.answers.load import answer_schema_index, build_answer_error
from installer.answers.normalize import normalize_values
from installer.answers.parse import ParsedDocument, parse_document
from installer.answers.problems import AnswerError, KeyValidationProblem, suggest_close_match
from installer.answers.schema_index import SchemaIndex

# Enough for 10,000 machine tables of 800 bytes each.
MAXIMUM_BYTES = 8 << 20
# The server tells each machine where to report.
OWN_TABLES = ("webhook",)


class SiteError(SlipwayError):
    """The site file cannot be used. The hint has a line for each error, with its place."""


@dataclass(frozen=True)
class LoadedSite:
    """A validated site file. `document` is its text, for errors that refer to a position in it."""

    site: Site
    document: ParsedDocument
    path: Path

    @cached_property
    def reserved(self) -> ReservedAddresses:
        """Addresses that no machine gets from a pool."""
        return collect_reserved_addresses(self.site)

    @cached_property
    def machine_with_cluster_settings(self) -> str:
        """The first `[[machines]]` table that has its own [cluster] keys, but no join token."""
        tables = ((machine.name, machine.answer.get("cluster")) for machine in self.site.machines)
        own = (
            name for name, keys in tables if isinstance(keys, dict) and keys and "token" not in keys
        )
        return next(own, "")

    def error(self, problem: KeyValidationProblem) -> SiteError:
        """Create the error for a problem that appears only when a machine requests its answer."""
        return SiteError(self.document.lines([problem])[0], hint="Correct it, and restart.")

    def resolve(self, path: Path) -> Path:
        """A path of the site file; a relative one starts at the file's folder."""
        return self.path.parent.absolute() / path


def load_site(path: Path) -> LoadedSite:
    """Read and check a site file. Raises SiteError with all that is wrong."""
    try:
        content = read_bounded(path, MAXIMUM_BYTES)
    except SlipwayError as error:
        raise SiteError(error.message, where=error.where, hint=error.hint) from None
    try:
        return _load(content, path)
    except AnswerError as error:
        raise convert_to_site_error(error, path) from None


def convert_to_site_error(error: AnswerError, path: Path) -> SiteError:
    """The error of a site file that was read like an answer file."""
    many = "s" if error.total > 1 else ""
    return SiteError(
        f"the site file has {error.total} error{many}", where=str(path), hint=error.hint
    )


def json_schema() -> dict[str, Any]:
    """The JSON Schema of the site file."""
    return Site.model_json_schema(by_alias=True, mode="validation")


@cache
def _allowed() -> SchemaIndex:
    return SchemaIndex(json_schema())


def _load(content: bytes, path: Path) -> LoadedSite:
    document = parse_document(content, str(path), "toml", MAXIMUM_BYTES)
    allowed = _allowed()
    try:
        data = normalize_values(document.data, allowed)
        site = Site.model_validate_json(json.dumps(data), strict=False)
    except ValidationError as error:
        raise build_answer_error(error, document, allowed) from None
    problems = [problem for path_ in _answers(site) for problem in _check(document, path_)]
    if problems:
        raise document.error(problems)
    return LoadedSite(site, document, path)


def _answers(site: Site) -> Iterator[KeyPath]:
    yield ("answer",)
    for kind, scopes in (("groups", site.groups), ("machines", site.machines)):
        for number in range(len(scopes)):
            yield (kind, number, "answer")


def _check(document: ParsedDocument, path: KeyPath) -> Iterator[KeyValidationProblem]:
    value = document.data
    for step in path:
        value = value.get(step, {}) if isinstance(value, dict) else value[step]
    for own in OWN_TABLES:
        if own in value:
            yield KeyValidationProblem((*path, own), "is set by the server itself")
    yield from _check_keys(value, (), path, answer_schema_index())


def _check_keys(
    value: Any, key: KeyPath, prefix: KeyPath, allowed: SchemaIndex
) -> Iterator[KeyValidationProblem]:
    """Yield unknown answer file keys, and strings that are invalid templates."""
    if isinstance(value, dict):
        known = allowed.keys(key)
        for name, item in value.items():
            path = (*key, name)
            if known and name not in known:
                hint = suggest_close_match(name, known)
                yield KeyValidationProblem(
                    (*prefix, *path), f"is not a known key of answer files{hint}"
                )
            else:
                yield from _check_keys(item, path, prefix, allowed)
    elif isinstance(value, list):
        for number, item in enumerate(value):
            yield from _check_keys(item, (*key, number), prefix, allowed)
    elif isinstance(value, str) and "{" in value:
        try:
            ENVIRONMENT.parse(value)
        except jinja2.TemplateSyntaxError as error:
            yield KeyValidationProblem((*prefix, *key), f"is not a valid template: {error.message}")
