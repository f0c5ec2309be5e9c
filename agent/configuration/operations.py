"""The operations of `slipway config`. A change of the configuration amounts to root access."""

from __future__ import annotations

import time
from collections.abc import Callable, Mapping
from typing import Any

from pydantic import Field

from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.configuration import history, node
from agent.configuration.changes import RefusedChangeError, change_sections, confirm_section
from agent.configuration.document import format_document
from agent.configuration.model import Change, NodeStatus, Section, load_sections
from agent.configuration.parsing import ConfigurationFile
from agent.configuration.records import SECTIONS, read_history
from agent.configuration.store import Snapshot, UnreadableSectionError, read_snapshot
from agent.configuration.sync import synchronize
from agent.configuration.take_over import read_with_own_settings
from agent.configuration.values import dump_value, parse_value
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel
from agent.core.operation import ChangeRequest, Request, Secret, operation
from agent.runtime.dispatch.router import call_in_parallel


class ExportRequest(Request):
    """The sections to export; all if there are none."""

    sections: tuple[str, ...] = ()


class ApplyRequest(ChangeRequest):
    """A configuration file. With `base`, that revision must still be the current one."""

    name: str = Field(max_length=200)
    text: Secret
    base: int | None = None


class RevertRequest(ChangeRequest):
    """The revision to return to. With `base`, that revision must still be the current one."""

    revision: int = Field(ge=0)
    base: int | None = None


class HistoryRequest(Request):
    """With `revision`, only that entry is returned, with its difference."""

    revision: int | None = None


class SyncRequest(Request):
    """With `force`, sections are applied even if they have not changed."""

    force: bool = False


class HistoryEntry(LenientModel):
    """A change of the configuration. `user` is empty for Slipway's own changes."""

    revision: int
    time: float
    user: str
    node: str
    summary: str
    sections: tuple[str, ...]
    difference: tuple[str, ...] = ()


class ClusterStatus(LenientModel):
    """The current revision, and each node's progress.

    Attributes:
        unconfirmed: The time at which each section's unconfirmed change is reverted.
        errors: The reason for each node that did not respond.
    """

    revision: int
    unconfirmed: dict[str, float]
    nodes: dict[str, NodeStatus]
    errors: dict[str, str]


@operation("config.export", role=Role.ADMINISTRATOR, changes=False)
def export_configuration(request: ExportRequest, cluster: ClusterSnapshot) -> str:
    """Return the configuration as TOML, with a placeholder for each secret."""
    known, snapshot = load_sections(), read_snapshot(cluster)
    sections = [_find_section(known, name) for name in request.sections or known]
    values = {x: read_with_own_settings(x, snapshot) for x in sections}
    return format_document({x.name: x.spell_out(v, dump_value(x, v)) for x, v in values.items()})


@operation("config.apply", role=Role.ADMINISTRATOR, changes=True)
def apply_configuration(request: ApplyRequest, cluster: ClusterSnapshot) -> Change:
    """Replace the sections that a file has, in one transaction."""
    file = ConfigurationFile.decode(request.name, request.text.get_secret_value().encode())
    snapshot = read_snapshot(cluster)
    values = file.parse(load_sections(), lambda section: _read_or_default(section, snapshot))
    try:
        return _replace_sections(values, f"apply {file.name}", snapshot, request, cluster)
    except RefusedChangeError as error:
        raise file.make_error([((error.section,), error.message)]) from None


@operation("config.revert", role=Role.ADMINISTRATOR, changes=True)
def revert_configuration(request: RevertRequest, cluster: ClusterSnapshot) -> Change:
    """Commit the values of an earlier revision as a new revision."""
    known, snapshot = load_sections(), read_snapshot(cluster)
    values = {}
    for name, data in history.find_values_at(snapshot.texts, request.revision).items():
        section = _find_section(known, name)
        values[section] = parse_value(section, data)
    return _replace_sections(
        values, f"revert to revision {request.revision}", snapshot, request, cluster
    )


@operation("config.confirm", role=Role.ADMINISTRATOR, changes=True)
def confirm_changes(request: ChangeRequest) -> tuple[str, ...]:
    """Keep the changes that await confirmation, and return their sections."""
    sections = (each for each in load_sections().values() if each.confirm_within)
    confirmed = tuple(x.name for x in sections if confirm_section(x, dry_run=request.dry_run))
    if not confirmed:
        raise SlipwayError(
            "no change awaits confirmation",
            hint="A change that was not confirmed in time is reverted. See: slipway config history",
            code=ErrorCode.NOT_FOUND,
        )
    return confirmed


@operation("config.history", role=Role.ADMINISTRATOR, changes=False)
def list_history(request: HistoryRequest, cluster: ClusterSnapshot) -> tuple[HistoryEntry, ...]:
    """List the revisions that are kept, oldest first."""
    texts, number = read_snapshot(cluster).texts, request.revision
    revisions = read_history(texts) if number is None else [history.find_revision(texts, number)]
    return tuple(
        HistoryEntry(
            revision=each.number,
            time=each.time,
            user=each.user,
            node=each.node,
            summary=each.summary,
            sections=tuple(each.before),
            difference=() if number is None else tuple(history.describe_revision(texts, each)),
        )
        for each in revisions
    )


@operation("config.status.here", role=Role.VIEWER, changes=False)
def read_node_status(_request: Request) -> NodeStatus:
    """Return what this node has applied."""
    return node.read_status()


@operation("config.status", role=Role.VIEWER, changes=False)
def read_cluster_status(request: Request, cluster: ClusterSnapshot) -> ClusterStatus:
    """Return the status of all members, which are queried in parallel."""
    snapshot = read_snapshot(cluster)
    names = [local_node_name()]
    if snapshot.cluster:
        names = [member.name for member in corosync_conf.require_corosync_conf().nodes]
    nodes, errors = {}, {}
    for name, answer in call_in_parallel(read_node_status, request, names).items():
        try:
            nodes[name] = answer.result()
        except SlipwayError as error:
            errors[name] = error.message
    stored = SECTIONS.read_all(snapshot.texts).items()
    return ClusterStatus(
        revision=snapshot.revision,
        unconfirmed={name: x.deadline for name, x in stored if x.deadline > time.time()},
        nodes=nodes,
        errors=errors,
    )


@operation("config.sync", role=Role.ADMINISTRATOR, changes=True)
def synchronize_node(request: SyncRequest) -> NodeStatus:
    """Apply the current configuration to this node."""
    return synchronize(load_sections().values(), force=request.force)


def _find_section(known: Mapping[str, Section[Any]], name: str) -> Section[Any]:
    if name not in known:
        raise SlipwayError(
            f"there is no section {name!r}",
            hint=f"The sections are: {', '.join(known)}",
            code=ErrorCode.NOT_FOUND,
        )
    return known[name]


def _read_or_default(section: Section[Any], snapshot: Snapshot) -> Any:
    try:
        return read_with_own_settings(section, snapshot)
    except UnreadableSectionError:
        return section.default


def _replace_sections(
    values: Mapping[Section[Any], Any],
    summary: str,
    snapshot: Snapshot,
    request: ApplyRequest | RevertRequest,
    cluster: ClusterSnapshot,
) -> Change:
    def replace_with(value: Any) -> Callable[[Any], Any]:
        return lambda _old: value

    return change_sections(
        {section: replace_with(value) for section, value in values.items()},
        summary,
        dry_run=request.dry_run,
        base=snapshot.revision if request.base is None else request.base,
        replace=True,
        cluster=cluster,
    )
