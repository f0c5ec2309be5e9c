"""Removes the guests that a limited caller may not see from the overview."""

from __future__ import annotations

from collections.abc import Mapping

from pydantic import ValidationError

from agent.access.scopes import ListScope, Visibility
from agent.monitoring.overview.model import NodeReport, Overview, ReportSection
from agent.monitoring.overview.problems import find_problems
from agent.monitoring.overview.sections import SECTIONS, Section


def keep_own_guests(overview: Overview, visible: Visibility) -> Overview:
    """Filter each section as its operation does, and evaluate the problems again."""
    of_nodes = {**SECTIONS["node"], **SECTIONS["backups"]}
    nodes = {name: _filter_report(x, of_nodes, visible) for name, x in overview.nodes.items()}
    cluster = _filter_report(overview.cluster, {**SECTIONS["cluster"], **SECTIONS["ceph"]}, visible)
    kept = overview.model_copy(update={"nodes": nodes, "cluster": cluster})
    # The filtered reports lack the sent alerts, which date the problems.
    since = {each.name: each.since for each in overview.problems}
    problems = (x.model_copy(update={"since": since.get(x.name)}) for x in find_problems(kept))
    return kept.model_copy(update={"problems": tuple(problems)})


def _filter_report(
    report: NodeReport, sections: Mapping[str, Section], visible: Visibility
) -> NodeReport:
    """A section that only a later release knows is left out."""
    known = ((name, part) for name, part in report.parts.items() if name in sections)
    parts = {name: _filter_section(part, sections[name], visible) for name, part in known}
    return report.model_copy(update={"parts": parts})


def _filter_section(part: ReportSection, section: Section, visible: Visibility) -> ReportSection:
    operation = section.load_operation()
    keep = operation.scope.keep if isinstance(operation.scope, ListScope) else None
    if keep is None or part.value is None:
        return part
    try:
        value = keep(operation.parse_result(part.value), visible)
    except ValidationError:
        return ReportSection(error=f"`{section.command}` has the format of another release")
    return ReportSection(value=operation.dump_result(value))
