"""`slipway replicate`: periodic replication of ZFS disks to other nodes."""

from __future__ import annotations

import argparse
import datetime

from agent.cluster.pacemaker.cib import Cib
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.command_plan import add_dry_run_option
from agent.core.duration import parse_duration
from agent.guests.definitions.replication_records import parse_replicated_disks
from agent.guests.replication import diverged_disks
from agent.guests.replication import operations as replication_operations
from agent.guests.replication.align import roll_back_to_common_snapshot
from agent.guests.replication.operations import DivergedDisks, ReplicaStatus
from agent.node.guest_lock import lock_guest

DEFAULT_INTERVAL = datetime.timedelta(minutes=15)


def add_parser(commands: Subcommands) -> None:
    """Add `replicate` to the command line."""
    actions = add_command_group(
        commands,
        "replicate",
        "replicate guests' disks to other nodes",
        "Replicate the ZFS disks of guests to other nodes, so that they can fail over without "
        "shared storage.",
        "slipway replicate add web node2 --every 5m",
    )
    parser = add_command(
        actions,
        "add",
        "create or change a replication job",
        "Periodically send the changes on the disks of a guest of this node to other nodes. The "
        "disks must be on ZFS, under the same dataset on all of these nodes.",
        "slipway replicate add web node2 node3 --every 5m",
    )
    _add_common(parser)
    parser.add_argument("nodes", metavar="NODE", nargs="+", help="nodes that receive a replica")
    parser.add_argument(
        "--every",
        type=parse_duration,
        default=DEFAULT_INTERVAL,
        metavar="TIME",
        help="interval, such as 5m or 1h; default: 15m",
    )
    set_handler(parser, add_job, report="Saved the replication job of guest {guest}.")

    parser = add_command(
        actions,
        "remove",
        "remove a replication job",
        "Stop replicating a guest. Its existing replicas are kept.",
        "slipway replicate remove web",
    )
    _add_common(parser)
    set_handler(parser, remove_job, report="Removed the replication job of guest {guest}.")

    parser = add_command(
        actions,
        "run",
        "replicate a guest now",
        "Run the replication job of a guest of this node now.",
        "slipway replicate run web",
    )
    _add_common(parser)
    set_handler(parser, run_job_now, report="Ran the replication job of guest {guest}.")

    parser = add_command(
        actions,
        "list",
        "list all replicas in the cluster",
        "List every replica in the cluster with its interval, age and last error.",
        "slipway replicate list",
    )
    add_json_option(parser)
    set_handler(parser, show_replicas)
    _add_hooks(actions)


def _add_common(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("guest", metavar="GUEST", help="name of the guest")
    add_dry_run_option(parser)


def _add_hooks(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "finish",
        INTERNAL,
        "Replicate a guest that Pacemaker has just stopped on this node, before it starts on "
        "another. A guest without replicas is ignored.",
        "slipway replicate finish vm-web",
    )
    parser.add_argument("key", metavar="KEY", help="the guest's key in the cluster's records")
    set_handler(parser, replicate_after_stop)

    parser = add_command(
        actions,
        "set-aside",
        INTERNAL,
        "If a disk on this node is newer than the snapshots on the guest's node, keep it as "
        "DATASET.SUFFIX and continue from the newest of those snapshots. The guest's node runs "
        "this before it sends a replica.",
        "slipway replicate set-aside tank/web-0 newer 1234,5678",
    )
    parser.add_argument("dataset", metavar="DATASET", help="ZFS dataset of the disk")
    parser.add_argument("suffix", metavar="SUFFIX", help="suffix for the name of the kept disk")
    parser.add_argument("guids", metavar="GUID,GUID", help="GUIDs of the sender's snapshots")
    set_handler(parser, preserve_newer_disk)

    parser = add_command(
        actions,
        "align",
        INTERNAL,
        "Roll the replicated disks of a VM back to the newest snapshot that all of them have. "
        "libvirt's hook runs this before the VM starts from its replica.",
        "slipway replicate align vm-web",
    )
    parser.add_argument("key", metavar="KEY", help="the guest's key in the cluster's records")
    set_handler(parser, align_replica_disk_snapshots)


def add_job(options: argparse.Namespace) -> int:
    """Create or change a replication job."""
    every = int(options.every.total_seconds())
    with lock_guest(options.guest, "replicate add", skip=options.explain):
        replication_operations.add_job(options.guest, options.nodes, every, show=options.explain)
    return 0


def remove_job(options: argparse.Namespace) -> int:
    """Remove a replication job."""
    with lock_guest(options.guest, "replicate remove", skip=options.explain):
        replication_operations.remove_job(options.guest, show=options.explain)
    return 0


def run_job_now(options: argparse.Namespace) -> int:
    """Run a guest's replication job now."""
    replication_operations.run_job(options.guest, show=options.explain)
    return 0


def replicate_after_stop(options: argparse.Namespace) -> int:
    """Replicate a guest that Pacemaker has just stopped."""
    replication_operations.run_final_replication(options.key)
    return 0


def align_replica_disk_snapshots(options: argparse.Namespace) -> int:
    """Bring the disks of a replica to the same instant."""
    roll_back_to_common_snapshot(parse_replicated_disks(Cib().texts(), options.key))
    return 0


def preserve_newer_disk(options: argparse.Namespace) -> int:
    """Keep a newer disk under another name, and print that name."""
    print(
        diverged_disks.rename_diverged_disk(
            options.dataset, options.suffix, options.guids.split(",")
        )
    )
    return 0


def show_replicas(options: argparse.Namespace) -> int:
    """Print every replica."""
    listing = replication_operations.read_replication_status()
    if options.json:
        print(listing.model_dump_json(indent=2))
    else:
        lines = [*map(_line, listing.jobs), *map(_newer, listing.newer)]
        print("\n".join(lines) or "nothing is replicated")
    return 0


def _line(row: ReplicaStatus) -> str:
    age = "never" if row.age is None else f"{row.age} s ago"
    words = f"{row.guest:24}  {row.source} > {row.target:16}  every {row.every} s  {age}"
    return f"{words}  failed: {row.error}" if row.error else words


def _newer(row: DivergedDisks) -> str:
    age = "of an unknown age" if row.lost is None else f"that was {row.lost} s old"
    kept = f"kept as {', '.join(row.kept)}" if row.kept else "kept when that node returns"
    return f"{row.guest}: started from a replica {age}; the newer disk of {row.node} is {kept}"
