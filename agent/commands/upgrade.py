"""`slipway upgrade`: the nodes of a cluster go to another release, one after the other."""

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
from agent.core.errors import SlipwayError
from agent.upgrade import checks, look, old_system, order, releases, wake, work
from agent.upgrade.checks import NAMES, Check
from agent.upgrade.model import NODE, UPGRADE, Progress, Upgrade, goes_on, progress, upgrade
from agent.upgrade.releases import Release


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `upgrade` to the command line."""
    parser = commands.add_parser("upgrade", help="bring all nodes to another release")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    checking = actions.add_parser(
        "check",
        help="show the release, and what is in the way",
        description="Show the release, and what is in the way of an upgrade. Changes nothing. Exit "
        "status: 0 nothing is, 1 something is.",
    )
    checking.set_defaults(function=check)
    starting = actions.add_parser(
        "start",
        help="upgrade all nodes, one after the other",
        description="Upgrade all nodes, one after the other: each gives its guests away, gets the "
        "packages of the release, restarts, and takes its guests back. One that is not ready after "
        "its restart starts the old system again, and the others wait.",
    )
    starting.add_argument("--pause", action="store_true", help="wait for `resume` after one node")
    starting.add_argument(
        "--accept", action="append", default=[], choices=NAMES, help="go on though this check fails"
    )
    starting.set_defaults(function=start)
    for each in (checking, starting):
        each.add_argument("release", nargs="?", metavar="RELEASE", help="default: the newest")
        each.add_argument(
            "--from",
            dest="place",
            metavar="PLACE",
            help="address of a repository, or an ISO, a drive or a folder with one; default: where "
            "the last release came from",
        )
    shown = actions.add_parser("status", help="show how far each node is")
    shown.add_argument("--json", action="store_true", help="print an object")
    shown.set_defaults(function=status)
    resuming = actions.add_parser("resume", help="go on after a pause or a failure")
    resuming.add_argument("--skip", metavar="NODE", help="go on without this node")
    resuming.set_defaults(function=resume)
    returning = actions.add_parser(
        "rollback",
        help="have a node start its old system",
        description="Restore the packages that a node had before the upgrade; this is possible for "
        "a week. Guests, data and the administrator's configuration stay as they are. The node is "
        "drained and reboots twice.",
    )
    returning.add_argument("node", metavar="NODE")
    returning.set_defaults(function=rollback)
    actions.add_parser("node", description="What this node lacks, as JSON.").set_defaults(
        function=check_node
    )
    actions.add_parser(
        "installed", description="Print this node's package version and site key digest as JSON."
    ).set_defaults(function=show_installation)
    actions.add_parser(
        "prepare-rollback", description="Give the old system this release's rollback program."
    ).set_defaults(function=prepare_rollback)
    actions.add_parser(
        "tonight",
        description="Whether this member installs security updates tonight: exit status 0 or 1.",
    ).set_defaults(function=is_tonight)
    actions.add_parser(
        "work", description="Do what this node has to do for an upgrade."
    ).set_defaults(function=run_work)
    actions.add_parser(
        "forget", description="Remove old systems and kernels after a week."
    ).set_defaults(function=run_forget)


def check(options: argparse.Namespace) -> int:
    """Print the release, and what is in the way."""
    with ExitStack() as stack:
        release, source = _find(options, stack)
        print(f"release {release.name}: Slipway {release.version}, packages of {release.date[:10]}")
        failed = _in_the_way(release, source)
    for each in failed:
        print(each)
    for name in NAMES:
        if name not in {each.name for each in failed}:
            print(f"{name:10} good")
    return 1 if failed else 0


def _in_the_way(release: Release, source: str | Path) -> list[Check]:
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
    """As the package's postinst runs it."""
    old_system.prove_kept()
    return 0


def check_node(_options: argparse.Namespace) -> int:
    """Print what this node lacks, for the member that checks."""
    print(json.dumps([each.model_dump() for each in look.of_node(own_name())]))
    return 0


def start(options: argparse.Namespace) -> int:
    """Write the plan; the nodes do the rest."""
    place, own = work.shared(), own_name()
    texts = place.texts()
    under_way = upgrade(texts)
    if under_way and goes_on(texts):
        raise SlipwayError(
            f"the upgrade to {under_way.release} is not over", hint="see: slipway upgrade status"
        )
    with ExitStack() as stack:
        release, source = _find(options, stack)
        checks.refuse(_in_the_way(release, source), options.accept)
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
    print(f"{' → '.join(nodes)}: see `slipway upgrade status`; it goes on by itself")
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
    """The release, and where it is: an address for apt, or the folder of a medium."""
    place = options.place or releases.last_repository()
    if place.startswith(("http://", "https://")):
        release = releases.chosen(releases.listed(place), options.release)
        return release, f"{place.rstrip('/')}/{release.name}"
    if not Path(place).exists():
        raise SlipwayError(
            "there is no such place", where=place, hint="--from URL, DEVICE or FOLDER"
        )
    repository = stack.enter_context(releases.medium(Path(place)))
    return releases.chosen(releases.on_medium(repository), options.release), repository


def _own_address(own: str) -> str:
    if not local.configured():
        return ""
    nodes = configuration.read_own().nodes
    return next(node.addresses[0] for node in nodes if node.name == own)


def status(options: argparse.Namespace) -> int:
    """Print how far each node is."""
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
    """Go on."""
    place = work.shared()
    texts = place.texts()
    what = _under_way(texts)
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
    """Ask a node to go back."""
    place = work.shared()
    _check_node(options.node, _under_way(place.texts()))
    work.say(options.node, "returning", place)
    wake.wake(own_name(), place.texts())
    print(f"{options.node} gives its guests away and starts its old system")
    return 0


def _under_way(texts: dict[str, str]) -> Upgrade:
    what = upgrade(texts)
    if what is None:
        raise SlipwayError("no upgrade has been started", hint="slipway upgrade start")
    return what


def _check_node(node: str, what: Upgrade) -> None:
    if node not in what.order:
        raise SlipwayError(
            f"{node} is not in this upgrade", hint=f"there are: {', '.join(what.order)}"
        )


def is_tonight(_options: argparse.Namespace) -> int:
    """One member a night."""
    cluster = configuration.read()
    members = [node.name for node in cluster.nodes] if cluster else [own_name()]
    return 0 if order.updates_on(date.today(), members) == own_name() else 1


def run_work(_options: argparse.Namespace) -> int:
    """As systemd runs it."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    work.work(own_name(), work.shared())
    return 0


def run_forget(_options: argparse.Namespace) -> int:
    """As systemd runs it."""
    work.forget()
    return 0
