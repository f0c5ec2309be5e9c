"""`slipway replicate`: disks on ZFS are copied to other members again and again."""

from __future__ import annotations

import argparse
import datetime

from agent.cluster.pacemaker.cib import Cib
from agent.core.commands import add_explain
from agent.core.duration import duration
from agent.guests.definitions.replicas import sent_disks
from agent.guests.replication import aside, work
from agent.guests.replication.align import align_disks
from agent.guests.replication.work import Newer, Row
from agent.node.guest_lock import lock_guest

EVERY = datetime.timedelta(minutes=15)


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `replicate` to the command line."""
    parser = commands.add_parser("replicate", help="replicas of disks on other members")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    adding = actions.add_parser(
        "add",
        help="replicate a guest of this node again and again",
        description="Copy the disks of a guest to other members again and again: what changed "
        "since the last time. Its disks must be on ZFS, under the same dataset on all of them.",
    )
    adding.add_argument("guest", metavar="GUEST")
    adding.add_argument("nodes", metavar="NODE", nargs="+")
    adding.add_argument(
        "--every", type=duration, default=EVERY, metavar="TIME", help="like 5m or 1h (15m)"
    )
    add_explain(adding)
    adding.set_defaults(function=add)
    for name, function, words in (
        ("remove", remove, "end the replication of a guest; replicas stay"),
        ("run", run_now, "replicate a guest of this node now"),
    ):
        action = actions.add_parser(name, help=words)
        action.add_argument("guest", metavar="GUEST")
        add_explain(action)
        action.set_defaults(function=function)
    finishing = actions.add_parser(
        "finish",
        description="Replicate a guest that Pacemaker has just stopped on this node, before it "
        "starts elsewhere. Does nothing for one without replicas.",
    )
    finishing.add_argument("key", metavar="KEY", help="as in the cluster's records, like vm-web")
    finishing.set_defaults(function=finish)
    keeping = actions.add_parser(
        "set-aside",
        description="Keep a disk of this node under another name, DATASET.SUFFIX, when it is newer "
        "than the snapshots of its guest's node, and go on from the newest of those. The other "
        "node runs it before it sends a replica.",
    )
    keeping.add_argument("dataset", metavar="DATASET")
    keeping.add_argument("suffix", metavar="SUFFIX")
    keeping.add_argument("guids", metavar="GUID,GUID", help="of the other node's snapshots")
    keeping.set_defaults(function=set_aside)
    aligning = actions.add_parser(
        "align",
        description="Roll the replicated disks of a VM back to the newest snapshot that all of "
        "them have. libvirt's hook runs it before the VM starts from its replica.",
    )
    aligning.add_argument("key", metavar="KEY", help="as in the cluster's records, like vm-web")
    aligning.set_defaults(function=align)
    listing = actions.add_parser("list", help="show all replicas of the cluster")
    listing.add_argument("--json", action="store_true", help="print them as JSON")
    listing.set_defaults(function=show)


def add(options: argparse.Namespace) -> int:
    """Begin or change a job."""
    every = int(options.every.total_seconds())
    with lock_guest(options.guest, "replicate add", skip=options.explain):
        work.add(options.guest, options.nodes, every, show=options.explain)
    return 0


def remove(options: argparse.Namespace) -> int:
    """End a job."""
    with lock_guest(options.guest, "replicate remove", skip=options.explain):
        work.remove(options.guest, show=options.explain)
    return 0


def run_now(options: argparse.Namespace) -> int:
    """Replicate now."""
    work.run_job(options.guest, show=options.explain)
    return 0


def finish(options: argparse.Namespace) -> int:
    """Replicate what has just been stopped."""
    work.finish(options.key)
    return 0


def align(options: argparse.Namespace) -> int:
    """Bring the disks of a replica to the same instant."""
    align_disks(sent_disks(Cib().texts(), options.key))
    return 0


def set_aside(options: argparse.Namespace) -> int:
    """Keep a newer disk, and print what it is called now."""
    print(aside.set_aside(options.dataset, options.suffix, options.guids.split(",")))
    return 0


def show(options: argparse.Namespace) -> int:
    """Print every replica."""
    found = work.listed()
    if options.json:
        print(found.model_dump_json(indent=2))
    else:
        lines = [*map(_line, found.jobs), *map(_newer, found.newer)]
        print("\n".join(lines) or "nothing is replicated")
    return 0


def _line(row: Row) -> str:
    age = "never" if row.age is None else f"{row.age} s ago"
    words = f"{row.guest:24}  {row.source} > {row.target:16}  every {row.every} s  {age}"
    return f"{words}  failed: {row.error}" if row.error else words


def _newer(row: Newer) -> str:
    age = "of an unknown age" if row.lost is None else f"that was {row.lost} s old"
    kept = f"kept as {', '.join(row.kept)}" if row.kept else "kept when it is there again"
    return f"{row.guest}: started from a replica {age}; the newer disk of {row.node} is {kept}"
