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

from agent.cluster import local
from agent.cluster.names import own_name
from agent.cluster.pacemaker import configuration
from agent.cluster.trust.records import Texts
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.upgrade import checks, look, old_system, order, releases, wake, work
from agent.upgrade.checks import NAMES, Check
from agent.upgrade.model import NODE, UPGRADE, Progress, Upgrade, goes_on, progress, upgrade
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
    set_handler(parser, check)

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
        choices=NAMES,
        help="continue even if this check fails",
    )
    set_handler(parser, start)

    parser = add_command(
        actions,
        "status",
        "show the progress of each node",
        "Show the release of the current or last upgrade, and the progress of each node.",
        "slipway upgrade status",
    )
    add_json_option(parser)
    set_handler(parser, status)

    parser = add_command(
        actions,
        "resume",
        "continue after a pause or a failure",
        "Continue a paused upgrade, and retry the nodes whose upgrade failed.",
        "slipway upgrade resume --skip node3",
    )
    parser.add_argument("--skip", metavar="NODE", help="continue without this node")
    set_handler(parser, resume, report="Resumed the upgrade.")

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
    set_handler(parser, rollback)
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
    set_handler(parser, check_node)
    parser = add_command(
        actions,
        "installed",
        INTERNAL,
        "Print this node's package version and site key digest as JSON.",
        "slipway upgrade installed",
    )
    set_handler(parser, show_installation)
    parser = add_command(
        actions,
        "prepare-rollback",
        INTERNAL,
        "Install this release's rollback program in the previous system.",
        "slipway upgrade prepare-rollback",
    )
    set_handler(parser, prepare_rollback)
    parser = add_command(
        actions,
        "tonight",
        INTERNAL,
        "Exit with 0 if this node installs security updates tonight, otherwise with 1.",
        "slipway upgrade tonight",
    )
    set_handler(parser, is_tonight)
    parser = add_command(
        actions,
        "work",
        INTERNAL,
        "Run this node's pending steps of an upgrade.",
        "slipway upgrade work",
    )
    set_handler(parser, run_work)
    parser = add_command(
        actions,
        "forget",
        INTERNAL,
        "Delete rollback snapshots and old kernels after a week.",
        "slipway upgrade forget",
    )
    set_handler(parser, run_forget)


def check(options: argparse.Namespace) -> int:
    """Print the release and the preflight checks. Return 1 if a check fails."""
    with ExitStack() as stack:
        release, source = _find(options, stack)
        print(f"release {release.name}: Slipway {release.version}, packages of {release.date[:10]}")
        failed = _run_preflight_checks(release, source)
    for each in failed:
        print(each)
    for name in NAMES:
        if name not in {each.name for each in failed}:
            print(f"{name:10} good")
    return 1 if failed else 0


def _run_preflight_checks(release: Release, source: str | Path) -> list[Check]:
    own = own_name()
    nodes = look.read_installations(own)
    mixed = len({each.version for each in nodes.values()}) > 1
    of_release = look.of_release(own, release.name, _locate(release, source), repeat=mixed)
    return [*look.of_cluster(own), *look.of_nodes(own), *of_release, *checks.of_keys(own, nodes)]


def _locate(release: Release, source: str | Path) -> str:
    """Return the address of a release for this node's apt."""
    return f"file:{source.resolve() / release.name}" if isinstance(source, Path) else source


def show_installation(_options: argparse.Namespace) -> int:
    """Print what this node has installed, for the member that checks."""
    print(releases.read_installation().model_dump_json())
    return 0


def prepare_rollback(_options: argparse.Namespace) -> int:
    """Prepare the previous system for a rollback. The package's postinst calls this."""
    old_system.prove_kept()
    return 0


def check_node(_options: argparse.Namespace) -> int:
    """Print this node's failed preflight checks, for the node that runs `upgrade check`."""
    print(json.dumps([each.model_dump() for each in look.of_node(own_name())]))
    return 0


def start(options: argparse.Namespace) -> int:
    """Store the upgrade plan in the cluster; each node then runs its own part."""
    place, own = work.shared(), own_name()
    texts = place.texts()
    under_way = upgrade(texts)
    if under_way and goes_on(texts):
        raise SlipwayError(
            f"the upgrade to {under_way.release} is still in progress",
            hint="see: slipway upgrade status",
        )
    with ExitStack() as stack:
        release, source = _find(options, stack)
        checks.refuse(_run_preflight_checks(release, source), options.accept)
        if isinstance(source, Path):
            print(f"copying {release.name} …", flush=True)
            source = releases.share(source / release.name, _own_address(own))
    nodes = _leave_out_upgraded(order.of_nodes(own), release, own, texts)
    for node in nodes:
        _swap(place, texts, NODE + node, Progress(time=int(time.time())).model_dump_json())
    what = Upgrade(
        release=release.name,
        source=source,
        order=nodes,
        accepted=tuple(options.accept),
        pause=options.pause,
        begun=int(time.time()),
    )
    _swap(place, texts, UPGRADE, what.model_dump_json())
    wake.wake(own, place.texts())
    print(
        f"{' → '.join(nodes)}: see `slipway upgrade status`; the upgrade continues in the "
        "background"
    )
    return 0


def _swap(place: Texts, texts: dict[str, str], name: str, text: str) -> None:
    """Write a record, unless it has changed since `texts` were read. Raises SlipwayError."""
    if not place.compare_and_swap(name, texts.get(name), text):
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
        for node, installation in look.read_installations(own).items()
        if installation.version == version and progress(texts, node).step != "failed"
    }
    return tuple(node for node in nodes if node not in upgraded) or nodes


def _find(options: argparse.Namespace, stack: ExitStack) -> tuple[Release, str | Path]:
    """Return the release and its source: a URL for apt, or a local repository directory."""
    place = options.place or releases.last_repository()
    if place.startswith(("http://", "https://")):
        release = releases.chosen(releases.listed(place), options.release)
        return release, f"{place.rstrip('/')}/{release.name}"
    if not Path(place).exists():
        raise SlipwayError(
            "the source of the release does not exist",
            where=place,
            hint="--from URL, DEVICE or FOLDER",
        )
    repository = stack.enter_context(releases.medium(Path(place)))
    return releases.chosen(releases.on_medium(repository), options.release), repository


def _own_address(own: str) -> str:
    if not local.configured():
        return ""
    nodes = configuration.read_own().nodes
    return next(node.addresses[0] for node in nodes if node.name == own)


def status(options: argparse.Namespace) -> int:
    """Print the progress of each node."""
    texts = work.shared().texts()
    what = upgrade(texts)
    rows = {node: progress(texts, node) for node in what.order} if what else {}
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


def resume(options: argparse.Namespace) -> int:
    """Continue after a pause, and retry the nodes that failed."""
    place = work.shared()
    texts = place.texts()
    what = _require_upgrade(texts)
    if options.skip:
        _check_node(options.skip, what)
        work.say(options.skip, "skipped", place)
    for node in what.order:
        if node != options.skip and progress(texts, node).step == "failed":
            work.say(node, "waiting", place)
    _swap(place, texts, UPGRADE, what.model_copy(update={"pause": False}).model_dump_json())
    wake.wake(own_name(), place.texts())
    return 0


def rollback(options: argparse.Namespace) -> int:
    """Request the rollback of a node."""
    place = work.shared()
    _check_node(options.node, _require_upgrade(place.texts()))
    work.say(options.node, "returning", place)
    wake.wake(own_name(), place.texts())
    print(f"{options.node} will be drained and rolled back")
    return 0


def _require_upgrade(texts: dict[str, str]) -> Upgrade:
    what = upgrade(texts)
    if what is None:
        raise SlipwayError("no upgrade has been started", hint="slipway upgrade start")
    return what


def _check_node(node: str, what: Upgrade) -> None:
    if node not in what.order:
        raise SlipwayError(
            f"{node} is not in this upgrade", hint=f"its nodes are: {', '.join(what.order)}"
        )


def is_tonight(_options: argparse.Namespace) -> int:
    """Return 0 if it is this node's turn for security updates; one node updates per night."""
    cluster = configuration.read()
    members = [node.name for node in cluster.nodes] if cluster else [own_name()]
    return 0 if order.updates_on(date.today(), members) == own_name() else 1


def run_work(_options: argparse.Namespace) -> int:
    """Run this node's pending upgrade steps. slipway-upgrade.service calls this."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    work.work(own_name(), work.shared())
    return 0


def run_forget(_options: argparse.Namespace) -> int:
    """Delete expired rollback snapshots and old kernels. slipway-forget.service calls this."""
    work.forget()
    return 0
