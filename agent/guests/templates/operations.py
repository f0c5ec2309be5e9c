"""The operations on a node's templates."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Annotated

from agent.access.scopes import SHARED
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import report_note, report_output
from agent.core.request_fields import Option
from agent.guests.templates.catalogue import TemplateError
from agent.guests.templates.node_fetcher import make_fetcher
from agent.guests.templates.store import TemplateStore
from agent.node import config


class TemplateSummary(LenientModel):
    """A stored template. `fetched` is the time of its download, in ISO 8601."""

    name: str
    size_bytes: int
    fetched: str


class TemplateList(LenientModel):
    """A node's templates, sorted by name."""

    templates: tuple[TemplateSummary, ...]


class AvailableTemplate(LenientModel):
    """A template that a source offers."""

    source: str
    version: str
    names: tuple[str, ...]


class AvailableList(LenientModel):
    """What the sources offer, and the reason for each source that did not respond."""

    templates: tuple[AvailableTemplate, ...]
    errors: dict[str, str] = {}


class SourceRequest(Request):
    """Names the only source to use; by default, all are tried."""

    source: Annotated[str | None, Option("use only this source", "SOURCE")] = None


class FetchRequest(SourceRequest):
    """Names templates to download. `wanted` adds those in the node's configuration."""

    names: tuple[str, ...] = ()
    wanted: Annotated[bool, Option("download those in the node's configuration")] = False


class TemplateRequest(Request):
    """Names a template."""

    name: str


@operation("template.list", role=Role.VIEWER, changes=False, scope=SHARED)
def list_templates(_request: Request) -> TemplateList:
    """List this node's templates."""
    return TemplateList(
        templates=tuple(
            TemplateSummary(
                name=x.name,
                size_bytes=x.size_bytes,
                fetched=x.fetched.isoformat(timespec="seconds"),
            )
            for x in TemplateStore().entries()
        )
    )


@operation("template.list-available", role=Role.VIEWER, changes=False, scope=SHARED)
def list_available_templates(_request: Request) -> AvailableList:
    """List what this node's sources offer."""
    fetcher = make_fetcher(config.load().templates)
    templates: list[AvailableTemplate] = []
    errors = {}
    for source in fetcher.sources:
        try:
            templates += (
                AvailableTemplate(source=source.name, version=x.version, names=x.names)
                for x in sorted(fetcher.available(source), key=lambda x: x.names[0])
            )
        except SlipwayError as error:
            errors[source.name] = str(error)
    return AvailableList(templates=tuple(templates), errors=errors)


@operation("template.fetch", role=Role.ADMINISTRATOR, changes=True, task=True)
def download_templates(request: FetchRequest) -> None:
    """Download the templates that this node does not have yet."""
    if not request.names and not request.wanted:
        raise TemplateError(
            "no template was named",
            hint="slipway template download debian/13/amd64",
            code=ErrorCode.INVALID,
        )
    settings = config.load().templates
    _fetch(settings, request.source, (*request.names, *(settings.fetch if request.wanted else ())))


@operation("template.fetch-wanted", role=Role.ADMINISTRATOR, changes=True)
def download_wanted_templates(request: SourceRequest) -> None:
    """Download the templates in the node's configuration.

    This is not a task, because the sandbox of slipway-templates.service cannot record one.
    """
    download_templates(FetchRequest(source=request.source, wanted=True))


@operation("template.remove", role=Role.ADMINISTRATOR, changes=True)
def remove_template(request: TemplateRequest) -> None:
    """Delete a template from this node."""
    TemplateStore().remove(request.name)


def _fetch(settings: config.TemplateConfig, source: str | None, names: Iterable[str]) -> None:
    """Report each template's path or error. The last error is raised instead."""
    errors = []
    for name, outcome in make_fetcher(settings, source).fetch_all(names).items():
        if isinstance(outcome, SlipwayError):
            errors.append(outcome)
        else:
            report_output(f"{name}: {outcome.path}")
    for error in errors[:-1]:
        report_note(f"slipway: {error}")
    if errors:
        raise errors[-1]
