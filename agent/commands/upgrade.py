"""`slipway upgrade`: rolling upgrades of a cluster, and rollbacks."""

from __future__ import annotations

import argparse
import json
import logging
import sys
import time
from contextlib import ExitStack
from datetime import date
from pathlib import Path

from agent.cluster import local_daemons
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker import corosync_conf
from agent.cluster.store.backend import RecordStore
from agent.cluster.store.records import Transaction
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.upgrade import checks
from agent.upgrade import operations as upgrade_operations
from agent.upgrade import order
from agent.upgrade import query as upgrade_query
from agent.upgrade import releases
from agent.upgrade import rollback as upgrade_rollback
from agent.upgrade import trigger
from agent.upgrade.checks import CHECK_NAMES, FailedCheck
from agent.upgrade.model import (
    PLAN,
    PROGRESS,
    UpgradePlan,
    UpgradeProgress,
    is_in_progress,
    parse_upgrade_plan,
    parse_upgrade_progress,
)
from agent.upgrade.releases import Release


def add_parser(commands: Subcommands) -> None:
    """Add `upgrade` to the command line."""
    actions = add_command_group(
        commands,
        "upgrade",
        "run a rolling upgrade of all nodes",
        "Upgrade all nodes to another release, one at a time, or roll a node back.",
        "slipway upgrade check --from slipway.iso",
    )
    parser = add_command(
        actions,
        "check",
        "run the preflight checks for an upgrade",
        "Show the release and run the preflight checks. Nothing is changed. Exit status: 0 if all "
        "checks pass, otherwise 1.",
        "slipway upgrade check --from slipway.iso",
    )
    _add_release(parser)
    set_handler(parser, check_upgrade)

    parser = add_command(
        actions,
        "start",
        "start a rolling upgrade",
        "Upgrade all nodes, one at a time. Each node is drained, installs the release, reboots, "
        "and gets its guests back. A node that is not ready after the reboot rolls back, and the "
        "others wait.",
        "slipway upgrade start --from slipway.iso --pause",
    )
    _add_release(parser)
    parser.add_argument("--pause", action="store_true", help="wait for `resume` after one node")
    parser.add_argument(
        "--accept",
        action="append",
        default=[],
        choices=CHECK_NAMES,
        help="continue even if this check fails",
    )
    set_handler(parser, start_upgrade)

    parser = add_command(
        actions,
        "status",
        "show the progress of each node",
        "Show the release of the current or last upgrade, and the progress of each node.",
        "slipway upgrade status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)

    parser = add_command(
        actions,
        "resume",
        "continue after a pause or a failure",
        "Continue a paused upgrade, and retry the nodes whose upgrade failed.",
        "slipway upgrade resume --skip node3",
    )
    parser.add_argument("--skip", metavar="NODE", help="continue without this node")
    set_handler(parser, resume_upgrade, report="Resumed the upgrade.")

    parser = add_command(
        actions,
        "rollback",
        "roll a node back to its previous release",
        "Restore the packages that a node had before the upgrade; this is possible for a week. "
        "Guests, data and the administrator's configuration stay as they are. The node is drained "
        "and reboots twice.",
        "slipway upgrade rollback node1",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    set_handler(parser, request_rollback)
    _add_internal(actions)


def _add_release(parser: argparse.ArgumentParser) -> None:
    parser.add_argument(
        "release", nargs="?", metavar="RELEASE", help="name of the release; default: the newest"
    )
    parser.add_argument(
        "--from",
        dest="place",
        metavar="SOURCE",
        help="URL of a repository, or an ISO image, drive or directory that contains one; "
        "default: the source of the last release",
    )


def _add_internal(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "node",
        INTERNAL,
        "Print this node's failed preflight checks as JSON.",
        "slipway upgrade node",
    )
    set_handler(parser, show_failed_preflight_checks)
    parser = add_command(
        actions,
        "installed",
        INTERNAL,
        "Print this node's package version and site key digest as JSON.",
        "slipway upgrade installed",
    )
    set_handler(parser, show_installed_software)
    parser = add_command(
        actions,
        "prepare-rollback",
        INTERNAL,
        "Install this release's rollback program in the previous system.",
        "slipway upgrade prepare-rollback",
    )
    set_handler(parser, install_rollback_program)
    parser = add_command(
        actions,
        "tonight",
        INTERNAL,
        "Exit with 0 if this node installs security updates tonight, otherwise with 1.",
        "slipway upgrade tonight",
    )
    set_handler(parser, check_security_update_turn)
    parser = add_command(
        actions,
        "work",
        INTERNAL,
        "Run this node's pending steps of an upgrade.",
        "slipway upgrade work",
    )
    set_handler(parser, run_pending_steps)
    parser = add_command(
        actions,
        "forget",
        INTERNAL,
        "Delete rollback snapshots and old kernels after a week.",
        "slipway upgrade forget",
    )
    set_handler(parser, prune_snapshots_and_old_kernels)


def check_upgrade(options: argparse.Namespace) -> int:
    """Print the release and the preflight checks. Return 1 if a check fails."""
    with ExitStack() as stack:
        release, source = _find(options, stack)
        print(f"release {release.name}: Slipway {release.version}, packages of {release.date[:10]}")
        failed = _run_preflight_checks(release, source)
    for each in failed:
        print(each)
    for name in CHECK_NAMES:
        if name not in {each.name for each in failed}:
            print(f"{name:10} good")
    return 1 if failed else 0


def _run_preflight_checks(release: Release, source: str | Path) -> list[FailedCheck]:
    own = local_node_name()
    nodes = upgrade_query.read_member_versions_and_keys(own)
    mixed = len({each.version for each in nodes.values()}) > 1
    of_release = upgrade_query.run_release_checks(
        own, release.name, _locate(release, source), repeat=mixed
    )
    return [
        *upgrade_query.run_cluster_checks(own),
        *upgrade_query.run_checks_on_all_nodes(own),
        *of_release,
        *checks.check_release_key_trusted(own, nodes),
    ]


def _locate(release: Release, source: str | Path) -> str:
    """Return the address of a release for this node's apt."""
    return f"file:{source.resolve() / release.name}" if isinstance(source, Path) else source


def show_installed_software(_options: argparse.Namespace) -> int:
    """Print what this node has installed, for the member that checks."""
    print(releases.read_node_version_and_key().model_dump_json())
    return 0


def install_rollback_program(_options: argparse.Namespace) -> int:
    """Prepare the previous system for a rollback. The package's postinst calls this."""
    upgrade_rollback.verify_and_prepare_snapshot()
    return 0


def show_failed_preflight_checks(_options: argparse.Namespace) -> int:
    """Print this node's failed preflight checks, for the node that runs `upgrade check`."""
    print(
        json.dumps([each.model_dump() for each in upgrade_query.run_node_checks(local_node_name())])
    )
    return 0


def start_upgrade(options: argparse.Namespace) -> int:
    """Store the upgrade plan in the cluster; each node then runs its own part."""
    place, own = upgrade_operations.open_upgrade_store(), local_node_name()
    texts = place.texts()
    under_way = parse_upgrade_plan(texts)
    if under_way and is_in_progress(texts):
        raise SlipwayError(
            f"the upgrade to {under_way.release} is still in progress",
            hint="see: slipway upgrade status",
        )
    with ExitStack() as stack:
        release, source = _find(options, stack)
        checks.require_checks_accepted(_run_preflight_checks(release, source), options.accept)
        if isinstance(source, Path):
            print(f"copying {release.name} …", flush=True)
            source = releases.share_release(source / release.name, _own_address(own))
    nodes = _leave_out_upgraded(order.read_upgrade_order(own), release, own, texts)
    change = Transaction()
    for node in nodes:
        change.require_unchanged(PROGRESS[node], texts)
        change.write(PROGRESS[node], UpgradeProgress(time=int(time.time())))
    what = UpgradePlan(
        release=release.name,
        source=source,
        order=nodes,
        accepted=tuple(options.accept),
        pause=options.pause,
        begun=int(time.time()),
    )
    _commit_plan(place, texts, what, change)
    trigger.start_upgrade_if_needed(own, place.texts())
    print(
        f"{' → '.join(nodes)}: see `slipway upgrade status`; the upgrade continues in the "
        "background"
    )
    return 0


def _commit_plan(
    place: RecordStore, texts: dict[str, str], plan: UpgradePlan, change: Transaction
) -> None:
    """Write the plan together with `change`, unless it has changed since `texts` were read."""
    change.require_unchanged(PLAN, texts)
    change.write(PLAN, plan)
    if not change.commit(place):
        raise SlipwayError(
            "another command has changed the upgrade meanwhile", hint="see: slipway upgrade status"
        )


def _leave_out_upgraded(
    nodes: tuple[str, ...], release: Release, own: str, texts: dict[str, str]
) -> tuple[str, ...]:
    """Return the nodes that lack the release; all of them if a repetition was accepted."""
    version = f"{release.version}+{release.build}"
    upgraded = {
        node
        for node, installation in upgrade_query.read_member_versions_and_keys(own).items()
        if installation.version == version and parse_upgrade_progress(texts, node).step != "failed"
    }
    return tuple(node for node in nodes if node not in upgraded) or nodes


def _find(options: argparse.Namespace, stack: ExitStack) -> tuple[Release, str | Path]:
    """Return the release and its source: a URL for apt, or a local repository directory."""
    place = options.place or releases.last_repository()
    if place.startswith(("http://", "https://")):
        release = releases.select_release(releases.fetch_releases(place), options.release)
        return release, f"{place.rstrip('/')}/{release.name}"
    if not Path(place).exists():
        raise SlipwayError(
            "the source of the release does not exist",
            where=place,
            hint="--from URL, DEVICE or FOLDER",
        )
    repository = stack.enter_context(releases.mount_medium(Path(place)))
    return (
        releases.select_release(releases.read_medium_releases(repository), options.release),
        repository,
    )


def _own_address(own: str) -> str:
    if not local_daemons.is_cluster_configured():
        return ""
    nodes = corosync_conf.require_corosync_conf().nodes
    return next(node.addresses[0] for node in nodes if node.name == own)


def show_status(options: argparse.Namespace) -> int:
    """Print the progress of each node."""
    texts = upgrade_operations.open_upgrade_store().texts()
    what = parse_upgrade_plan(texts)
    rows = {node: parse_upgrade_progress(texts, node) for node in what.order} if what else {}
    if options.json:
        nodes = {node: each.model_dump() for node, each in rows.items()}
        release = what.release if what else None
        pause = bool(what and what.pause)
        print(json.dumps({"release": release, "pause": pause, "nodes": nodes}, indent=2))
        return 0
    if what is None:
        print("no upgrade has been started")
        return 0
    print(f"release {what.release}{', with a pause after one node' if what.pause else ''}")
    for node, each in rows.items():
        print(f"  {node:20} {each.step}{f': {each.why}' if each.why else ''}")
    return 0


def resume_upgrade(options: argparse.Namespace) -> int:
    """Continue after a pause, and retry the nodes that failed."""
    place = upgrade_operations.open_upgrade_store()
    texts = place.texts()
    what = _require_upgrade(texts)
    if options.skip:
        _check_node(options.skip, what)
        upgrade_operations.publish_progress(options.skip, "skipped", place)
    for node in what.order:
        if node != options.skip and parse_upgrade_progress(texts, node).step == "failed":
            upgrade_operations.publish_progress(node, "waiting", place)
    _commit_plan(place, texts, what.model_copy(update={"pause": False}), Transaction())
    trigger.start_upgrade_if_needed(local_node_name(), place.texts())
    return 0


def request_rollback(options: argparse.Namespace) -> int:
    """Request the rollback of a node."""
    place = upgrade_operations.open_upgrade_store()
    _check_node(options.node, _require_upgrade(place.texts()))
    upgrade_operations.publish_progress(options.node, "returning", place)
    trigger.start_upgrade_if_needed(local_node_name(), place.texts())
    print(f"{options.node} will be drained and rolled back")
    return 0


def _require_upgrade(texts: dict[str, str]) -> UpgradePlan:
    what = parse_upgrade_plan(texts)
    if what is None:
        raise SlipwayError("no upgrade has been started", hint="slipway upgrade start")
    return what


def _check_node(node: str, what: UpgradePlan) -> None:
    if node not in what.order:
        raise SlipwayError(
            f"{node} is not in this upgrade", hint=f"its nodes are: {', '.join(what.order)}"
        )


def check_security_update_turn(_options: argparse.Namespace) -> int:
    """Return 0 if it is this node's turn for security updates; one node updates per night."""
    cluster = corosync_conf.read_corosync_conf()
    members = [node.name for node in cluster.nodes] if cluster else [local_node_name()]
    return 0 if order.select_security_update_node(date.today(), members) == local_node_name() else 1


def run_pending_steps(_options: argparse.Namespace) -> int:
    """Run this node's pending upgrade steps. slipway-upgrade.service calls this."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    upgrade_operations.run_upgrade_steps(local_node_name(), upgrade_operations.open_upgrade_store())
    return 0


def prune_snapshots_and_old_kernels(_options: argparse.Namespace) -> int:
    """Delete expired rollback snapshots and old kernels. slipway-forget.service calls this."""
    upgrade_operations.delete_expired_rollback()
    return 0
