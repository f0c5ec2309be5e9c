"""`slipway replicate`: periodic replication of ZFS disks to other nodes."""

from __future__ import annotations

import argparse
import datetime

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.guest_selection import (
    add_filter_options,
    keep_selected,
)
from agent.commands.output import (
    add_show_command,
    find_entry,
    print_entry,
    print_rows,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import read_request
from agent.core.caller import current_caller
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.operation import Request
from agent.ha.replication import operations
from agent.ha.replication.jobs import DivergedDisks, ReplicaStatus
from agent.ha.replication.operations import AddJobRequest, HookRequest, JobRequest, SetAsideRequest

DEFAULT_INTERVAL = datetime.timedelta(minutes=15)


def add_parser(commands: Subcommands) -> None:
    """Add `replicate` to the command line."""
    actions = add_command_group(
        commands,
        "replicate",
        "replicate guests' disks to other nodes",
        "Replicate the ZFS disks of guests to other nodes, so that they can fail over without "
        "shared storage.",
        "slipway replicate create web node2 --every 5m",
    )
    parser = add_command(
        actions,
        "create",
        "create a replication job",
        "Periodically send the changes on the disks of a guest to other nodes. The "
        "disks must be on ZFS, under the same dataset on all of these nodes. An existing job is "
        "replaced.",
        "slipway replicate create web node2 node3 --every 5m",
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

    description = "Change the nodes or the interval of a replication job."
    example = "slipway replicate set web --every 1h"
    parser = add_command(actions, "set", "change a replication job", description, example)
    _add_common(parser)
    parser.add_argument("nodes", metavar="NODE", nargs="*", help="nodes that receive a replica")
    parser.add_argument("--every", type=parse_duration, metavar="TIME", help="new interval")
    set_handler(parser, change_job, report="Changed the replication job of guest {guest}.")
    add_show_command(actions, "a guest's replicas", show_job, "web")

    parser = add_command(
        actions,
        "delete",
        "delete a replication job",
        "Stop replicating a guest. Its existing replicas are kept.",
        "slipway replicate delete web",
    )
    _add_common(parser)
    set_handler(parser, remove_job, report="Removed the replication job of guest {guest}.")

    parser = add_command(
        actions,
        "run",
        "replicate a guest now",
        "Run the replication job of a guest now.",
        "slipway replicate run web",
    )
    _add_common(parser)
    add_no_wait_option(parser)
    set_handler(parser, run_job_now, report="Ran the replication job of guest {guest}.")

    parser = add_command(
        actions,
        "list",
        "list all replicas in the cluster",
        "List every replica in the cluster with its interval, age and last error.",
        "slipway replicate list",
    )
    add_json_option(parser)
    add_filter_options(parser, None)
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
    request = AddJobRequest(
        guest=options.guest, nodes=options.nodes, every=every, dry_run=options.explain
    )
    return call_change(options, operations.add_replication_job, request)


def change_job(options: argparse.Namespace) -> int:
    """Change the given settings of a replication job, and keep the others."""
    old = find_entry("replication job for", options.guest, _read_jobs(options))
    every = old[0].every if options.every is None else int(options.every.total_seconds())
    nodes = options.nodes or [each.target for each in old]
    request = read_request(AddJobRequest, options, nodes=nodes, every=every)
    return call_change(options, operations.add_replication_job, request)


def show_job(options: argparse.Namespace) -> int:
    """Print the replicas of a guest."""
    return print_entry(options, "replication job for", _read_jobs(options))


def _read_jobs(options: argparse.Namespace) -> dict[str, list[ReplicaStatus]]:
    jobs: dict[str, list[ReplicaStatus]] = {}
    for replica in call_operation(options, operations.list_replicas, Request()).jobs:
        jobs.setdefault(replica.guest, []).append(replica)
    return jobs


def remove_job(options: argparse.Namespace) -> int:
    """Remove a replication job."""
    request = JobRequest(guest=options.guest, dry_run=options.explain)
    return call_change(options, operations.remove_replication_job, request)


def run_job_now(options: argparse.Namespace) -> int:
    """Run a guest's replication job now."""
    request = JobRequest(guest=options.guest, dry_run=options.explain)
    # The job's timer runs this command too. Its runs are neither forwarded nor listed as tasks.
    is_timer = not current_caller().name
    chosen = operations.run_scheduled_job if is_timer else operations.run_replication_job
    return call_change(options, chosen, request)


def replicate_after_stop(options: argparse.Namespace) -> int:
    """Replicate a guest that Pacemaker has just stopped."""
    call_operation(options, operations.finish_replication, HookRequest(key=options.key))
    return 0


def align_replica_disk_snapshots(options: argparse.Namespace) -> int:
    """Bring the disks of a replica to the same instant."""
    call_operation(options, operations.align_replica, HookRequest(key=options.key))
    return 0


def preserve_newer_disk(options: argparse.Namespace) -> int:
    """Keep a newer disk under another name, and print that name."""
    guids = options.guids.split(",")
    request = SetAsideRequest(dataset=options.dataset, suffix=options.suffix, guids=guids)
    print(call_operation(options, operations.rename_diverged_disk, request))
    return 0


def show_replicas(options: argparse.Namespace) -> int:
    """Print every replica."""
    listing = call_operation(options, operations.list_replicas, Request())
    jobs = keep_selected(options, listing.jobs, lambda each: each.guest)
    if options.json:
        print(listing.model_copy(update={"jobs": jobs}).model_dump_json(indent=2))
        return 0
    empty = "" if listing.newer else "nothing is replicated"
    print_rows("GUEST,NODES,INTERVAL,LAST,ERROR", map(_format_row, jobs), empty=empty)
    for each in listing.newer:
        print(_newer(each))
    return 0


def _format_row(row: ReplicaStatus) -> tuple[str, ...]:
    age = "never" if row.age is None else f"{row.age} s ago"
    nodes, error = f"{row.source} > {row.target:16}", row.error and f"failed: {row.error}"
    return f"{row.guest:24}", nodes, f"every {row.every} s", age, error


def _newer(row: DivergedDisks) -> str:
    age = "of an unknown age" if row.lost is None else f"that was {row.lost} s old"
    kept = f"kept as {', '.join(row.kept)}" if row.kept else "kept when that node returns"
    return f"{row.guest}: started from a replica {age}; the newer disk of {row.node} is {kept}"
