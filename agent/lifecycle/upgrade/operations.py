"""The operations that check, start, resume and roll back an upgrade."""

from __future__ import annotations

import time
from contextlib import ExitStack
from datetime import date
from pathlib import Path
from typing import Annotated

from pydantic import field_validator

from agent.access.scopes import SHARED
from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.core.caller import Role
from agent.core.cancellation import uninterruptible
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.lock import file_lock
from agent.core.model import LenientModel
from agent.core.operation import Request, operation
from agent.core.progress import report_output
from agent.core.request_fields import Option
from agent.lifecycle.upgrade import checks, order, query, releases, rollback, steps, trigger
from agent.lifecycle.upgrade.checks import CheckName, FailedCheck
from agent.lifecycle.upgrade.installed import is_older
from agent.lifecycle.upgrade.model import (
    PLAN,
    PROGRESS,
    UpgradePlan,
    UpgradeProgress,
    is_in_progress,
    parse_upgrade_plan,
    parse_upgrade_progress,
)
from agent.lifecycle.upgrade.releases import NodeVersionAndKey, Release
from agent.node import config

URL_SCHEMES = ("http://", "https://")
# A second start would replace the release that the first one is sharing.
START_LOCK = Path("/run/slipway/upgrade-start.lock")


class ReleaseRequest(Request):
    """A release, by default the newest, and its source, by default that of the last release."""

    release: str | None = None
    source: str = ""

    @field_validator("source")
    @classmethod
    def _check_source(cls, source: str) -> str:
        if source and not source.startswith((*URL_SCHEMES, "/")):
            raise ValueError("the source must be a URL or an absolute path")
        return source


class StartRequest(ReleaseRequest):
    """`accept` names the checks that may fail. With `pause`, the upgrade waits after one node."""

    accept: tuple[CheckName, ...] = ()
    pause: Annotated[bool, Option("wait for `resume` after one node")] = False


class ResumeRequest(Request):
    """`skip` names a node that the upgrade leaves out."""

    skip: Annotated[str, Option("continue without this node", "NODE")] = ""


class RollbackRequest(Request):
    """The node to roll back."""

    node: str


class UpgradeStatus(LenientModel):
    """The current or last upgrade. `release` is None if none has been started."""

    release: str | None = None
    pause: bool = False
    nodes: dict[str, UpgradeProgress] = {}


@operation("upgrade.check", role=Role.ADMINISTRATOR, changes=False)
def check_release(request: ReleaseRequest) -> list[FailedCheck]:
    """Report the release, and return the preflight checks that fail."""
    with ExitStack() as stack:
        release, source = _find(request, stack)
        report_output(
            f"release {release.name}: Slipway {release.version}, packages of {release.date[:10]}"
        )
        return _run_preflight_checks(release, source)


@operation("upgrade.start", role=Role.ADMINISTRATOR, changes=True, task=True)
def begin_upgrade(request: StartRequest) -> tuple[str, ...]:
    """Store the upgrade plan, and return the nodes in their order. Each runs its own part."""
    with file_lock(START_LOCK), ExitStack() as committed:
        place, own = steps.open_upgrade_store(), local_node_name()
        texts = place.texts()
        under_way = parse_upgrade_plan(texts)
        if under_way and is_in_progress(texts):
            raise SlipwayError(
                f"the upgrade to {under_way.release} is still in progress",
                hint="see: slipway upgrade status",
                code=ErrorCode.CONFLICT,
            )
        with ExitStack() as stack:
            release, source = _find(request, stack)
            checks.require_checks_accepted(_run_preflight_checks(release, source), request.accept)
            nodes = _leave_out_upgraded(order.read_upgrade_order(own), release, own, texts)
            if isinstance(source, Path):
                report_output(f"copying {release.name} …")
                source = releases.share_release(source / release.name, _own_address(own))
            committed.enter_context(uninterruptible())
        change = Transaction()
        for node in nodes:
            change.require_unchanged(PROGRESS[node], texts)
            change.write(PROGRESS[node], UpgradeProgress(time=int(time.time())))
        plan = UpgradePlan(
            release=release.name,
            source=source,
            order=nodes,
            accepted=request.accept,
            pause=request.pause,
            begun=int(time.time()),
        )
        _commit_plan(place, texts, plan, change)
        trigger.start_upgrade_if_needed(own, place.texts())
    return nodes


@operation("upgrade.status", role=Role.VIEWER, changes=False, scope=SHARED)
def read_upgrade_status(_request: Request, cluster: ClusterSnapshot) -> UpgradeStatus:
    """Read the progress of each node."""
    texts = (
        cluster if local_daemons.is_cluster_configured() else steps.open_upgrade_store()
    ).texts()
    plan = parse_upgrade_plan(texts)
    if plan is None:
        return UpgradeStatus()
    nodes = {node: parse_upgrade_progress(texts, node) for node in plan.order}
    return UpgradeStatus(release=plan.release, pause=plan.pause, nodes=nodes)


@operation("upgrade.resume", role=Role.ADMINISTRATOR, changes=True)
def continue_upgrade(request: ResumeRequest) -> None:
    """Continue after a pause, and retry the nodes that failed."""
    place = steps.open_upgrade_store()
    texts = place.texts()
    what = _require_upgrade(texts)
    if request.skip:
        _check_node(request.skip, what)
        steps.publish_progress(request.skip, "skipped", place)
    for node in what.order:
        if node != request.skip and parse_upgrade_progress(texts, node).step == "failed":
            steps.publish_progress(node, "waiting", place)
    _commit_plan(place, texts, what.model_copy(update={"pause": False}), Transaction())
    trigger.start_upgrade_if_needed(local_node_name(), place.texts())


@operation("upgrade.rollback", role=Role.ADMINISTRATOR, changes=True)
def begin_rollback(request: RollbackRequest) -> None:
    """Request the rollback of a node, which then drains and reboots automatically."""
    place = steps.open_upgrade_store()
    _check_node(request.node, _require_upgrade(place.texts()))
    _check_upgraded(request.node)
    steps.publish_progress(request.node, "returning", place)
    trigger.start_upgrade_if_needed(local_node_name(), place.texts())


@operation("upgrade.node", role=Role.ROOT, changes=False)
def check_local_node(_request: Request) -> list[FailedCheck]:
    """Return this node's failed preflight checks. They mount the EFI system partitions."""
    return list(query.run_node_checks(local_node_name()))


@operation("upgrade.installed", role=Role.VIEWER, changes=False, scope=SHARED)
def read_installation(_request: Request) -> NodeVersionAndKey:
    """Read this node's package version and the digest of its site key."""
    return releases.read_node_version_and_key()


@operation("upgrade.tonight", role=Role.VIEWER, changes=False)
def is_security_update_turn(_request: Request) -> bool:
    """Return whether this node installs security updates tonight; one node does per night."""
    # A host that is not adopted yet has Debian's example of corosync.conf.
    members = corosync_conf.list_node_names() if config.PATH.exists() else ()
    own = local_node_name()
    return order.select_security_update_node(date.today(), members or (own,)) == own


@operation("upgrade.prepare-rollback", role=Role.ROOT, changes=True)
def prepare_rollback(_request: Request) -> None:
    """Install this release's rollback program in the previous system."""
    rollback.verify_and_prepare_snapshot()


@operation("upgrade.work", role=Role.ROOT, changes=True)
def run_steps(_request: Request) -> None:
    """Run this node's pending steps.

    They replace Slipway's files, so this process must not import any of its modules afterwards.
    """
    steps.run_upgrade_steps(local_node_name(), steps.open_upgrade_store())


@operation("upgrade.forget", role=Role.ROOT, changes=True)
def prune_rollback(_request: Request) -> None:
    """Delete expired rollback snapshots and old kernels."""
    steps.delete_expired_rollback()


def _find(request: ReleaseRequest, stack: ExitStack) -> tuple[Release, str | Path]:
    """Return the release and its source: a URL for apt, or a local repository directory."""
    place = request.source or releases.last_repository()
    if place.startswith(URL_SCHEMES):
        release = releases.select_release(releases.fetch_releases(place), request.release)
        return release, f"{place.rstrip('/')}/{release.name}"
    if not Path(place).exists():
        raise SlipwayError(
            "the source of the release does not exist",
            where=place,
            hint="--from URL, DEVICE or FOLDER",
            code=ErrorCode.NOT_FOUND,
        )
    repository = stack.enter_context(releases.mount_medium(Path(place)))
    return (
        releases.select_release(releases.read_medium_releases(repository), request.release),
        repository,
    )


def _run_preflight_checks(release: Release, source: str | Path) -> list[FailedCheck]:
    own = local_node_name()
    nodes = query.read_member_versions_and_keys(own)
    mixed = len({each.version for each in nodes.values()}) > 1
    of_release = query.run_release_checks(own, release.name, _locate(release, source), repeat=mixed)
    return [
        *query.run_cluster_checks(own),
        *query.run_checks_on_all_nodes(own),
        *of_release,
        *checks.check_release_key_trusted(own, nodes),
    ]


def _locate(release: Release, source: str | Path) -> str:
    """Return the address of a release for this node's apt."""
    return f"file:{source.resolve() / release.name}" if isinstance(source, Path) else source


def _leave_out_upgraded(
    nodes: tuple[str, ...], release: Release, own: str, texts: dict[str, str]
) -> tuple[str, ...]:
    """Return the nodes that lack the release; all of them if a repetition was accepted."""
    version = f"{release.version}+{release.build}"
    upgraded = {
        node
        for node, installation in query.read_member_versions_and_keys(own).items()
        if installation.version == version and parse_upgrade_progress(texts, node).step != "failed"
    }
    return tuple(node for node in nodes if node not in upgraded) or nodes


def _own_address(own: str) -> str:
    if not local_daemons.is_cluster_configured():
        return ""
    nodes = corosync_conf.require_corosync_conf().nodes
    return next(node.addresses[0] for node in nodes if node.name == own)


def _commit_plan(
    place: RecordStore, texts: dict[str, str], plan: UpgradePlan, change: Transaction
) -> None:
    """Write the plan together with `change`, unless it has changed since `texts` were read."""
    change.require_unchanged(PLAN, texts)
    change.write(PLAN, plan)
    if not change.commit(place):
        raise SlipwayError(
            "another command has changed the upgrade meanwhile",
            hint="see: slipway upgrade status",
            code=ErrorCode.CONFLICT,
        )


def _require_upgrade(texts: dict[str, str]) -> UpgradePlan:
    what = parse_upgrade_plan(texts)
    if what is None:
        raise SlipwayError(
            "no upgrade has been started", hint="slipway upgrade start", code=ErrorCode.NOT_FOUND
        )
    return what


def _check_node(node: str, what: UpgradePlan) -> None:
    if node not in what.order:
        raise SlipwayError(
            f"{node} is not in this upgrade",
            hint=f"its nodes are: {', '.join(what.order)}",
            code=ErrorCode.NOT_FOUND,
        )


def _check_upgraded(node: str) -> None:
    """A node that is not upgraded yet may have the snapshot of a release that is too old."""
    found = query.read_member_versions_and_keys(local_node_name())
    versions = {name: x.version.partition("+")[0] for name, x in found.items() if x.version}
    if node in versions and any(is_older(versions[node], x) for x in versions.values()):
        raise SlipwayError(
            f"{node} still runs {versions[node]}, and the release before that cannot work with "
            "the upgraded members",
            hint="see: slipway upgrade status",
            code=ErrorCode.CONFLICT,
        )
