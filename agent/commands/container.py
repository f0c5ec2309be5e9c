"""`slipway container`: unprivileged containers on the node's own storage."""

from __future__ import annotations

import argparse
import json
from collections.abc import Sequence
from typing import Any

from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.command_plan import Command, add_dry_run_option, run_or_print_plan
from agent.core.progress import warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.parts import DeviceKind
from agent.guest_model.policy import GuestOperation, group_devices_by_action
from agent.guests.containers import lxc, model, plan
from agent.guests.containers import query as containers_query
from agent.guests.containers.model import ContainerMetadata, ContainerNetwork, ContainerSpec
from agent.guests.definitions.owner import check_owned_locally
from agent.guests.templates.store import TemplateStore
from agent.node import config
from agent.node.guest_lock import lock_guest, lock_guests


def add_parser(commands: Subcommands) -> None:
    """Add `container` to the command line."""
    actions = add_command_group(
        commands,
        "container",
        "manage containers",
        "Create and manage unprivileged LXC containers on this node.",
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
    set_handler(parser, show_containers)

    parser = add_command(
        actions,
        "start",
        "start a container",
        "Start a container of this node. For an HA-managed container, use `slipway guest start`.",
        "slipway container start web",
    )
    _add_common(parser)
    set_handler(parser, start_container, report="Started container {name}.")

    parser = add_command(
        actions,
        "stop",
        "shut down a container",
        "Shut down a container of this node. For an HA-managed container, use `slipway guest "
        "stop`.",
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
    settings = config.load()
    container = ContainerSpec(
        name=model.check_name(options.name),
        network=_network(options),
        memory_bytes=model.parse_size(options.memory, model.MIN_MEMORY_BYTES),
        cores=model.parse_cores(options.cores),
        start_at_boot=options.start_at_boot,
    )
    record = ContainerMetadata(
        storage=containers_query.choose_storage(settings, options.storage),
        disk_bytes=model.parse_size(options.disk, model.MIN_DISK_BYTES),
        template=options.template,
    )
    with lock_guest(container.name, "container create", skip=options.explain):
        containers_query.check_name_unused(container.name)
        template = TemplateStore().get(options.template)
        volumes = containers_query.read_volume_backend(record.storage)
        return _run_plan(options, plan.plan_create(container, record, volumes, template.path))


def clone_container(options: argparse.Namespace) -> int:
    """Clone a container, and warn about the parts that are not copied."""
    new = model.check_name(options.new)
    with lock_guests((options.name, new), "container clone", skip=options.explain):
        source = containers_query.read_container(options.name)
        container = ContainerSpec(name=new, network=_network(options), memory_bytes=0, cores=0)
        containers_query.check_name_unused(container.name)
        volumes = containers_query.read_volume_backend(source.record.storage)
        commands = plan.plan_clone(source, container, volumes, linked=options.linked)
        verdict = group_devices_by_action(
            ContainerConfig(source.configuration).parts, GuestOperation.CLONE
        )
        for part in verdict.omitted:
            warn(f"{new}: left out of the clone: {part}")
        for path in containers_query.list_nested_subvolumes(source.name, source.record.storage):
            warn(f"{new}: left out of the clone: btrfs subvolume {path}")
        for part in (part for part in verdict.carried if part.kind is DeviceKind.MOUNT):
            warn(f"{new}: not copied, but shared with {source.name}: {part}")
        return _run_plan(options, commands)


def start_container(options: argparse.Namespace) -> int:
    """Start a container."""
    with lock_guest(options.name, "container start", skip=options.explain):
        current = containers_query.read_container(options.name)
        return _run_plan(
            options,
            plan.plan_start(current, containers_query.read_volume_backend(current.record.storage)),
        )


def stop_container(options: argparse.Namespace) -> int:
    """Shut down a container."""
    # A forced stop is for emergencies, so it does not wait for a backup.
    with lock_guest(options.name, "container stop", skip=options.explain or options.force):
        containers_query.read_container(options.name)
        return _run_plan(options, (lxc.plan_lxc_stop(options.name, force=options.force),))


def delete_container(options: argparse.Namespace) -> int:
    """Delete a container with its disk and snapshots."""
    with lock_guest(options.name, "container remove", skip=options.explain):
        current = containers_query.read_container(options.name)
        check_owned_locally("container", options.name)
        return _run_plan(
            options,
            plan.plan_delete(current, containers_query.read_volume_backend(current.record.storage)),
        )


def manage_snapshots(options: argparse.Namespace) -> int:
    """Create, delete or list snapshots."""
    if options.snapshot is None:
        print("\n".join(containers_query.read_container(options.name).snapshots) or "no snapshots")
        return 0
    with lock_guest(options.name, "container snapshot", skip=options.explain):
        current = containers_query.read_container(options.name)
        volumes = containers_query.read_volume_backend(current.record.storage)
        if options.remove:
            return _run_plan(options, plan.plan_delete_snapshot(current, options.snapshot, volumes))
        label = model.check_snapshot_name(options.snapshot)
        return _run_plan(options, plan.plan_snapshot(current, label, volumes))


def roll_back_container(options: argparse.Namespace) -> int:
    """Roll a container's disk back to a snapshot."""
    with lock_guest(options.name, "container rollback", skip=options.explain):
        current = containers_query.read_container(options.name)
        check_owned_locally("container", options.name)
        volumes = containers_query.read_volume_backend(current.record.storage)
        return _run_plan(options, plan.plan_rollback(current, options.snapshot, volumes))


def show_containers(options: argparse.Namespace) -> int:
    """Print the containers of this node."""
    rows = [_row(name) for name in containers_query.list_containers()]
    if options.json:
        print(json.dumps(rows, indent=2))
        return 0
    for row in rows:
        memory = f"{row['memory_bytes'] >> 20} MiB" if row["memory_bytes"] else "all"
        cores = f"{row['cores']:g}" if row["cores"] else "all"
        words = [f"{row['name']:24}", f"{row['state']:11}", f"{memory} memory"]
        words += [f"{row['disk_bytes'] >> 20} MiB disk", f"{cores} cores"]
        words += ["starts at boot"] if row["start_at_boot"] else []
        print("  ".join([*words, *row["addresses"]]))
    return 0


def _row(name: str) -> dict[str, Any]:
    current = containers_query.read_container(name)
    settings = lxc.parse_settings(lxc.parse_config_values(current.configuration))
    running = current.state == plan.RUNNING
    return {
        "name": name,
        "state": current.state,
        "addresses": list(containers_query.list_ip_addresses(name)) if running else [],
        "memory_bytes": settings.memory_bytes,
        "cores": settings.cores,
        "disk_bytes": current.record.disk_bytes,
        "start_at_boot": settings.start_at_boot,
        "snapshots": list(current.snapshots),
        "template": current.record.template,
    }


def _network(options: argparse.Namespace) -> ContainerNetwork:
    if options.bridge is not None:
        containers_query.check_bridge(options.bridge)
    addresses = model.parse_addresses(options.ip)
    return ContainerNetwork(
        bridge=options.bridge or "",
        mac=containers_query.generate_mac(),
        addresses=addresses,
        gateways=model.parse_gateways(options.gateway, addresses),
        name_servers=containers_query.list_name_servers() if addresses else (),
    )


def _run_plan(options: argparse.Namespace, commands: Sequence[Command]) -> int:
    run_or_print_plan(commands, explain=options.explain, undo=True)
    return 0
