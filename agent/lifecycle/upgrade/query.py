"""Read the state of the cluster and of this node, and run the preflight checks on it."""

from __future__ import annotations

import os
import platform
import shutil
from collections.abc import Iterator
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.cluster.view import read_members
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.process import run
from agent.guests.vm.migration import cpu_model
from agent.lifecycle.maintenance.model import DrainPlan, parse_maintenance_records
from agent.lifecycle.maintenance.query import read_drain_plan
from agent.lifecycle.upgrade import checks, releases
from agent.lifecycle.upgrade.checks import FailedCheck
from agent.lifecycle.upgrade.releases import NodeVersionAndKey
from agent.lifecycle.upgrade.rollback import detect_root_volume
from agent.lifecycle.upgrade.root_snapshots import SNAPSHOT_NAME, LvmRoot, RootVolume
from agent.monitoring.health.model import HealthReport
from agent.monitoring.overview.client import OverviewPoller
from agent.monitoring.overview.model import Overview
from agent.monitoring.overview.problems import get_section_value
from agent.monitoring.overview.transport import fetch
from agent.node import config, secure_boot
from agent.node.boot.esp import find_esp, mount_esp
from agent.node.encryption.status import check_encryption
from agent.ownership.query import read_local_definitions

GIB = 1 << 30
# The space for downloading and unpacking packages, and for the changes that an LVM snapshot stores.
ROOT_BYTES, SNAPSHOT_BYTES = 3 * GIB, 2 * GIB


def run_cluster_checks(own: str) -> Iterator[FailedCheck]:
    """Yield the failed checks that concern the whole cluster. Raises SlipwayError without
    quorum.
    """
    found = OverviewPoller(own).once()
    yield from checks.check_pool_and_replica_health(found)
    if not local_daemons.is_cluster_configured():
        return
    view = read_members(own)
    if not view.quorate:
        raise SlipwayError(
            "the cluster has no quorum",
            hint="see: slipway cluster status",
            code=ErrorCode.NO_QUORUM,
        )
    yield from checks.check_members(
        view.members, view.online, parse_maintenance_records(Cib().texts())
    )
    yield from checks.check_quorum(found)
    online = sorted(view.online)
    for node in online:
        yield from _check_guests(node, own, view.members[node][0])
    yield from checks.check_processors(
        cpu_model.read_domain_capabilities(online),
        cpu_model.find_host_cpu_vms(read_local_definitions()),
    )
    yield from checks.check_memory({node: _health(found, node) for node in online})


def run_checks_on_all_nodes(own: str) -> Iterator[FailedCheck]:
    """Yield the failed checks of every node. `run_cluster_checks` reports unreachable nodes. Raises
    SlipwayError.
    """
    yield from run_node_checks(own)
    cluster = corosync_conf.read_corosync_conf()
    for node in cluster.nodes if cluster else ():
        if node.name != own:
            reported = get_section_value(fetch(node.addresses[0], "upgrade"), "checks")
            yield from map(FailedCheck.model_validate, reported or ())


def _check_guests(node: str, own: str, address: str) -> Iterator[FailedCheck]:
    if node == own:
        yield from checks.check_guests_can_be_drained(read_drain_plan(own, ClusterSnapshot()))
        return
    answer = fetch(address, "maintenance")
    part = answer.parts.get("table")
    if part is None or part.value is None:
        why = answer.error or (part.error if part else "its answer is empty")
        todo = "see: slipway cluster status"
        yield FailedCheck(
            name="guests", what=f"{node} does not report: {why}", todo=todo, node=node
        )
        return
    yield from checks.check_guests_can_be_drained(DrainPlan.model_validate(part.value))


def _health(found: Overview, node: str) -> HealthReport:
    answer = found.nodes.get(node)
    return HealthReport.model_validate(
        (get_section_value(answer, "health") if answer else None) or {}
    )


def run_node_checks(own: str) -> Iterator[FailedCheck]:
    """Yield the failed checks of this node. Raises SlipwayError."""
    free = shutil.disk_usage("/").free
    if free < ROOT_BYTES:
        what = f"{own} has {free / GIB:.1f} GiB free on /, an upgrade needs {ROOT_BYTES // GIB}"
        yield FailedCheck(
            name="space", what=what, todo="apt clean; journalctl --vacuum-size=200M", node=own
        )
    yield from _check_snapshot(own)
    yield from _check_esps(own)
    yield from _check_modules(own)
    yield from checks.check_unlocking(own, check_encryption())


def _check_snapshot(own: str) -> Iterator[FailedCheck]:
    """Check that the root can be snapshotted, because a rollback needs the snapshot."""
    root = detect_root_volume()
    if root:
        what = explain_no_snapshot_space(root)
    elif config.is_adopted():
        what = "it was adopted, and its boot loader is Debian's"
    else:
        what = "its root file system does not support snapshots"
    if what:
        todo = "a failed upgrade needs manual repair; use --accept space only with console access"
        yield FailedCheck(
            name="space", what=f"{own} cannot be rolled back: {what}", todo=todo, node=own
        )


def explain_no_snapshot_space(root: RootVolume) -> str:
    """Return the reason why there is no space for a root snapshot; empty if there is space."""
    if isinstance(root, LvmRoot):
        free = sum(
            _lvm_bytes(*words)
            for words in (("vgs", "vg_free", root.group), _previous_snapshot(root))
        )
        if free // 2 < SNAPSHOT_BYTES:
            return f"the volume group {root.group} has {free / GIB:.1f} GiB free"
    return ""


def _previous_snapshot(root: LvmRoot) -> tuple[str, str, str]:
    """Return the query for the previous upgrade's snapshot, which is deleted first."""
    return "lvs", "lv_size", f"{root.group}/{SNAPSHOT_NAME}"


def _lvm_bytes(program: str, column: str, name: str) -> int:
    """Read a size from LVM; 0 if the object does not exist."""
    options = ["--noheadings", "--nosuffix", "--units", "b", "-o", column]
    return int(run([program, *options, name], check=False).stdout.strip() or 0)


def _check_esps(own: str) -> Iterator[FailedCheck]:
    """Check that each ESP has space for the fallback kernel and for a new one."""
    needed = 2 * sum(
        path.stat().st_size
        for name in ("vmlinuz", "initrd.img")
        if (path := Path(f"/boot/{name}-{platform.release()}")).exists()
    )
    for uuid in config.load().boot.esps:
        esp = find_esp(uuid)
        if esp is None:
            what = f"{own} is missing a boot disk ({uuid})"
            yield FailedCheck(name="disks", what=what, todo="see: slipway boot status", node=own)
            continue
        with mount_esp(esp) as folder:
            room = os.statvfs(folder)
        if room.f_bavail * room.f_frsize < needed:
            what = f"{own}: the EFI system partition of {esp.disk} has no room for a kernel"
            yield FailedCheck(name="space", what=what, todo="apt autoremove --purge", node=own)


def run_release_checks(
    own: str, name: str, source: str, *, repeat: bool = False
) -> Iterator[FailedCheck]:
    """Yield the failed checks of the release on this node. Raises SlipwayError.

    `source` is the release's URL for apt. With `repeat`, the release may already be installed.
    """
    release = releases.simulate(name, source, zfs=releases.has_zfs())
    releases.refuse_unsupported(release, own)
    yield from checks.check_release(own, release, repeat=repeat)
    if held := sorted(releases.list_held().intersection(release.changed)):
        what = f"{own}: apt holds {', '.join(held)}, which the release would upgrade"
        yield FailedCheck(
            name="release", what=what, todo=f"apt-mark unhold {' '.join(held)}", node=own
        )


def read_member_versions_and_keys(own: str) -> dict[str, NodeVersionAndKey]:
    """Ask each member what it has installed. An offline member reports nothing."""
    cluster = corosync_conf.read_corosync_conf()
    reported = {
        node.name: get_section_value(fetch(node.addresses[0], "upgrade"), "installation")
        for node in (cluster.nodes if cluster else ())
        if node.name != own
    }
    others = {name: NodeVersionAndKey.model_validate(each or {}) for name, each in reported.items()}
    return {own: releases.read_node_version_and_key(), **others}


def _check_modules(own: str) -> Iterator[FailedCheck]:
    if (
        releases.has_zfs()
        and secure_boot.is_enabled()
        and not secure_boot.is_module_signing_key_trusted()
    ):
        what = f"{own}: Secure Boot is enabled, and the site's key is not enrolled"
        todo = f"mokutil --import {secure_boot.CERTIFICATE}, and confirm it at the next boot"
        yield FailedCheck(name="zfs", what=what, todo=todo, node=own)
