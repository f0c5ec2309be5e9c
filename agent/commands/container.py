"""`slipway container`: unprivileged containers on the node's own storage."""

from __future__ import annotations

import argparse
import json
from collections.abc import Sequence
from typing import Any

from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.commands import Command, add_explain, execute, warn
from agent.guest_model.container import ContainerConfig
from agent.guest_model.parts import Kind
from agent.guest_model.policy import Operation, judge
from agent.guests.containers import look, lxc, model, plan
from agent.guests.containers.model import Container, Network, Record
from agent.guests.definitions.owner import check_own
from agent.guests.templates.store import Store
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
    set_handler(parser, show)

    parser = add_command(
        actions,
        "start",
        "start a container",
        "Start a container of this node. For an HA-managed container, use `slipway guest start`.",
        "slipway container start web",
    )
    _add_common(parser)
    set_handler(parser, start, report="Started container {name}.")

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
    set_handler(parser, stop, report="Stopped container {name}.")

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
        remove,
        question="Delete container {name} with its disk and all of its snapshots?",
        report="Deleted container {name}.",
    )
    _add_snapshots(actions)


def _add_common(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("name", metavar="NAME", help="name of the container")
    add_explain(parser)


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
    set_handler(parser, create, report="Created container {name}.")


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
    set_handler(parser, clone, report="Cloned container {name} to {new}.")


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
    set_handler(parser, snapshot, question=_snapshot_question, report=_snapshot_report)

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
        rollback,
        question="Delete all changes to container {name} since snapshot {snapshot}?",
        report="Rolled container {name} back to snapshot {snapshot}.",
    )


def _snapshot_question(options: argparse.Namespace) -> str:
    deletes = options.snapshot and options.remove
    return "Delete snapshot {snapshot} of container {name}?" if deletes else ""


def _snapshot_report(options: argparse.Namespace) -> str:
    verb = "Deleted" if options.remove else "Created"
    return verb + " snapshot {snapshot} of container {name}." if options.snapshot else ""


def create(options: argparse.Namespace) -> int:
    """Create a container from a template."""
    settings = config.load()
    container = Container(
        name=model.check_name(options.name),
        network=_network(options),
        memory_bytes=model.bytes_of(options.memory, model.SMALLEST_MEMORY),
        cores=model.cores_of(options.cores),
        start_at_boot=options.start_at_boot,
    )
    record = Record(
        storage=look.choose_storage(settings, options.storage),
        disk_bytes=model.bytes_of(options.disk, model.SMALLEST_DISK),
        template=options.template,
    )
    with lock_guest(container.name, "container create", skip=options.explain):
        look.check_new(container.name)
        template = Store().get(options.template)
        volumes = look.volumes(record.storage)
        return _run_plan(options, plan.create(container, record, volumes, template.path))


def clone(options: argparse.Namespace) -> int:
    """Clone a container, and warn about the parts that are not copied."""
    new = model.check_name(options.new)
    with lock_guests((options.name, new), "container clone", skip=options.explain):
        source = look.see(options.name)
        container = Container(name=new, network=_network(options), memory_bytes=0, cores=0)
        look.check_new(container.name)
        volumes = look.volumes(source.record.storage)
        commands = plan.clone(source, container, volumes, linked=options.linked)
        verdict = judge(ContainerConfig(source.configuration).parts, Operation.CLONE)
        for part in verdict.omitted:
            warn(f"{new}: left out of the clone: {part}")
        for path in look.list_nested_subvolumes(source.name, source.record.storage):
            warn(f"{new}: left out of the clone: btrfs subvolume {path}")
        for part in (part for part in verdict.carried if part.kind is Kind.MOUNT):
            warn(f"{new}: not copied, but shared with {source.name}: {part}")
        return _run_plan(options, commands)


def start(options: argparse.Namespace) -> int:
    """Start a container."""
    with lock_guest(options.name, "container start", skip=options.explain):
        current = look.see(options.name)
        return _run_plan(options, plan.start(current, look.volumes(current.record.storage)))


def stop(options: argparse.Namespace) -> int:
    """Shut down a container."""
    # A forced stop is for emergencies, so it does not wait for a backup.
    with lock_guest(options.name, "container stop", skip=options.explain or options.force):
        look.see(options.name)
        return _run_plan(options, (lxc.stop(options.name, force=options.force),))


def remove(options: argparse.Namespace) -> int:
    """Delete a container with its disk and snapshots."""
    with lock_guest(options.name, "container remove", skip=options.explain):
        current = look.see(options.name)
        check_own("container", options.name)
        return _run_plan(options, plan.remove(current, look.volumes(current.record.storage)))


def snapshot(options: argparse.Namespace) -> int:
    """Create, delete or list snapshots."""
    if options.snapshot is None:
        print("\n".join(look.see(options.name).snapshots) or "no snapshots")
        return 0
    with lock_guest(options.name, "container snapshot", skip=options.explain):
        current = look.see(options.name)
        volumes = look.volumes(current.record.storage)
        if options.remove:
            return _run_plan(options, plan.remove_snapshot(current, options.snapshot, volumes))
        label = model.check_snapshot(options.snapshot)
        return _run_plan(options, plan.snapshot(current, label, volumes))


def rollback(options: argparse.Namespace) -> int:
    """Roll a container's disk back to a snapshot."""
    with lock_guest(options.name, "container rollback", skip=options.explain):
        current = look.see(options.name)
        check_own("container", options.name)
        volumes = look.volumes(current.record.storage)
        return _run_plan(options, plan.rollback(current, options.snapshot, volumes))


def show(options: argparse.Namespace) -> int:
    """Print the containers of this node."""
    rows = [_row(name) for name in look.names()]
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
    current = look.see(name)
    settings = lxc.settings(lxc.values(current.configuration))
    running = current.state == plan.RUNNING
    return {
        "name": name,
        "state": current.state,
        "addresses": list(look.addresses(name)) if running else [],
        "memory_bytes": settings.memory_bytes,
        "cores": settings.cores,
        "disk_bytes": current.record.disk_bytes,
        "start_at_boot": settings.start_at_boot,
        "snapshots": list(current.snapshots),
        "template": current.record.template,
    }


def _network(options: argparse.Namespace) -> Network:
    if options.bridge is not None:
        look.check_bridge(options.bridge)
    addresses = model.addresses_of(options.ip)
    return Network(
        bridge=options.bridge or "",
        mac=look.new_mac(),
        addresses=addresses,
        gateways=model.gateways_of(options.gateway, addresses),
        name_servers=look.name_servers() if addresses else (),
    )


def _run_plan(options: argparse.Namespace, commands: Sequence[Command]) -> int:
    execute(commands, explain=options.explain, undo=True)
    return 0
