"""`slipway container`: unprivileged containers on the node's own storage."""

from __future__ import annotations

import argparse
import json
from typing import Any

from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.parsers import (
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.guests.container_lifecycle import model, operations


def add_parser(commands: Subcommands) -> None:
    """Add `container` to the command line."""
    actions = add_command_group(
        commands,
        "container",
        "manage containers",
        "Create and manage unprivileged LXC containers.",
        "slipway container create web --template debian/13/amd64",
    )
    _add_create(actions)
    _add_clone(actions)
    parser = add_command(
        actions,
        "list",
        "list the containers of this node",
        "List the containers of this node with their state, limits and IP addresses.",
        "slipway container list",
    )
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_containers)

    parser = add_command(
        actions,
        "start",
        "start a container",
        "Start a container. For an HA-managed container, use `slipway guest start`.",
        "slipway container start web",
    )
    _add_common(parser)
    set_handler(parser, start_container, report="Started container {name}.")

    parser = add_command(
        actions,
        "stop",
        "shut down a container",
        "Shut down a container. For an HA-managed container, use `slipway guest stop`.",
        "slipway container stop web",
    )
    _add_common(parser)
    parser.add_argument("--force", action="store_true", help="kill its processes immediately")
    set_handler(parser, stop_container, report="Stopped container {name}.")

    parser = add_command(
        actions,
        "remove",
        "delete a container, its disk and its snapshots",
        "Delete a container with its disk and all of its snapshots. This cannot be undone. "
        "Backups are kept.",
        "slipway container remove web",
    )
    _add_common(parser)
    set_handler(
        parser,
        delete_container,
        question="Delete container {name} with its disk and all of its snapshots?",
        report="Deleted container {name}.",
    )
    _add_snapshots(actions)


def _add_common(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="name of the container")
    add_dry_run_option(parser)


def _add_create(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "create",
        "create a container from a template",
        "Create an unprivileged container from a template on this node. If this fails, nothing is "
        "left behind. Write sizes as 512M or 4G.",
        "slipway container create web --template debian/13/amd64 --memory 1G",
    )
    _add_common(parser)
    parser.add_argument(
        "--template", required=True, metavar="TEMPLATE", help="such as debian/13/amd64"
    )
    parser.add_argument(
        "--memory", default="512M", metavar="SIZE", help="RAM limit; default: %(default)s"
    )
    parser.add_argument(
        "--cores",
        default="1",
        metavar="NUMBER",
        help="CPU time quota, such as 0.5; default: %(default)s",
    )
    parser.add_argument(
        "--disk", default="4G", metavar="SIZE", help="disk size; default: %(default)s"
    )
    parser.add_argument(
        "--storage", metavar="POOL", help="data pool for the disk; default: the node's own"
    )
    parser.add_argument("--start-at-boot", action="store_true", help="start it when the node boots")
    _add_network(parser, "vmbr0")
    add_node_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, create_container, report="Created container {name}.")


def _add_network(parser: argparse.ArgumentParser, bridge: str | None) -> None:
    parser.add_argument(
        "--bridge",
        default=bridge,
        metavar="BRIDGE",
        help=f"bridge for its NIC; default: {bridge or 'that of the source container'}",
    )
    parser.add_argument(
        "--ip",
        action="append",
        default=[],
        metavar="ADDRESS",
        help="static IP address with prefix length, once each for IPv4 and IPv6; default: DHCP",
    )
    parser.add_argument(
        "--gateway",
        action="append",
        default=[],
        metavar="ADDRESS",
        help="default gateway, once each for IPv4 and IPv6",
    )


def _add_clone(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "clone",
        "clone a container",
        "Create a container with the disk contents and limits of another one, and its own NIC.",
        "slipway container clone web web2",
    )
    _add_common(parser)
    parser.add_argument("new", metavar="NEW", help="name of the clone")
    parser.add_argument(
        "--linked", action="store_true", help="share unchanged data instead of copying it"
    )
    _add_network(parser, None)
    add_no_wait_option(parser)
    set_handler(parser, clone_container, report="Cloned container {name} to {new}.")


def _add_snapshots(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "snapshot",
        "create, delete or list snapshots",
        "Create or delete a snapshot of a container's disk. Without SNAPSHOT, list its snapshots.",
        "slipway container snapshot web before-upgrade",
        "slipway container snapshot web before-upgrade --remove",
    )
    _add_common(parser)
    parser.add_argument("snapshot", nargs="?", metavar="SNAPSHOT", help="name of the snapshot")
    parser.add_argument("--remove", action="store_true", help="delete the snapshot")
    set_handler(parser, manage_snapshots, question=_snapshot_question, report=_snapshot_report)

    parser = add_command(
        actions,
        "rollback",
        "roll a container back to a snapshot",
        "Roll the disk of a stopped container back to a snapshot. All changes since the snapshot "
        "are lost.",
        "slipway container rollback web before-upgrade",
    )
    _add_common(parser)
    parser.add_argument("snapshot", metavar="SNAPSHOT", help="name of the snapshot")
    set_handler(
        parser,
        roll_back_container,
        question="Delete all changes to container {name} since snapshot {snapshot}?",
        report="Rolled container {name} back to snapshot {snapshot}.",
    )


def _snapshot_question(options: argparse.Namespace) -> str:
    deletes = options.snapshot and options.remove
    return "Delete snapshot {snapshot} of container {name}?" if deletes else ""


def _snapshot_report(options: argparse.Namespace) -> str:
    verb = "Deleted" if options.remove else "Created"
    return verb + " snapshot {snapshot} of container {name}." if options.snapshot else ""


def create_container(options: argparse.Namespace) -> int:
    """Create a container from a template."""
    request = model.CreateRequest(
        **_select_common(options),
        **_select_network(options),
        template=options.template,
        memory=options.memory,
        cores=options.cores,
        disk=options.disk,
        storage=options.storage,
        start_at_boot=options.start_at_boot,
    )
    return call_change(options, operations.create_from_template, request)


def clone_container(options: argparse.Namespace) -> int:
    """Clone a container."""
    request = model.CloneRequest(
        **_select_common(options),
        **_select_network(options),
        new=options.new,
        linked=options.linked,
    )
    return call_change(options, operations.create_clone, request)


def start_container(options: argparse.Namespace) -> int:
    """Start a container."""
    request = model.ContainerRequest(**_select_common(options))
    return call_change(options, operations.boot_container, request)


def stop_container(options: argparse.Namespace) -> int:
    """Shut down a container."""
    request = model.StopRequest(**_select_common(options), force=options.force)
    return call_change(options, operations.shut_down_container, request)


def delete_container(options: argparse.Namespace) -> int:
    """Delete a container with its disk and snapshots."""
    request = model.ContainerRequest(**_select_common(options))
    return call_change(options, operations.remove_container, request)


def manage_snapshots(options: argparse.Namespace) -> int:
    """Create, delete or list snapshots."""
    if options.snapshot is None:
        query = model.ContainerQuery(name=options.name)
        snapshots = call_operation(options, operations.list_container_snapshots, query)
        print("\n".join(snapshots) or "no snapshots")
        return 0
    request = model.SnapshotRequest(**_select_common(options), snapshot=options.snapshot)
    change = operations.delete_snapshot if options.remove else operations.create_snapshot
    return call_change(options, change, request)


def roll_back_container(options: argparse.Namespace) -> int:
    """Roll a container's disk back to a snapshot."""
    request = model.SnapshotRequest(**_select_common(options), snapshot=options.snapshot)
    return call_change(options, operations.roll_back_to_snapshot, request)


def show_containers(options: argparse.Namespace) -> int:
    """Print the containers of a node."""
    rows = call_operation(options, operations.list_local_containers, Request())
    if options.json:
        print(json.dumps([row.model_dump(mode="json") for row in rows], indent=2))
        return 0
    for row in rows:
        memory = f"{row.memory_bytes >> 20} MiB" if row.memory_bytes else "all"
        cores = f"{row.cores:g}" if row.cores else "all"
        words = [f"{row.name:24}", f"{row.state:11}", f"{memory} memory"]
        words += [f"{row.disk_bytes >> 20} MiB disk", f"{cores} cores"]
        words += ["starts at boot"] if row.start_at_boot else []
        print("  ".join([*words, *row.addresses]))
    return 0


def _select_common(options: argparse.Namespace) -> dict[str, Any]:
    return {"name": options.name, "dry_run": options.explain}


def _select_network(options: argparse.Namespace) -> dict[str, Any]:
    return {"bridge": options.bridge, "addresses": options.ip, "gateways": options.gateway}
