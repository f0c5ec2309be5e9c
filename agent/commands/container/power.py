"""The commands that start, stop, suspend and migrate containers."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.container.common import add_container_command, select_container
from agent.commands.parsers import INTERNAL, Subcommands
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.container import disk_hooks as hooks
from agent.guests.container import model, operations
from agent.guests.container.migration.departure import MigrateRequest
from agent.guests.container.migration.operations import migrate_to_node


def add_parsers(actions: Subcommands) -> None:
    """Add `start`, `stop`, `reboot`, `suspend`, `resume`, `migrate`, and the commands of hooks."""
    description = "Start a container, and wait until it runs."
    parser = add_container_command(actions, "start", "start a container", description, "start web")
    set_handler(parser, start_container, report="Started container {name}.")

    description = "Shut down a container. If it is HA-managed, it stays stopped."
    parser = add_container_command(
        actions, "stop", "shut down a container", description, "stop web"
    )
    parser.add_argument("--force", action="store_true", help="kill its processes immediately")
    _add_timeout_option(parser)
    parser.add_argument(
        "--no-kill", action="store_true", help="fail after the timeout, and leave it running"
    )
    set_handler(parser, stop_container, report="Stopped container {name}.")

    description = "Shut down a container and start it. This applies all pending changes."
    parser = add_container_command(
        actions, "reboot", "restart a container", description, "reboot web"
    )
    _add_timeout_option(parser)
    set_handler(parser, reboot_container, report="Rebooted container {name}.")

    description = "Freeze the processes of a container. They keep their memory."
    parser = add_container_command(
        actions, "suspend", "pause a container", description, "suspend web"
    )
    set_handler(parser, suspend_container, report="Suspended container {name}.")

    description = "Let the processes of a suspended container continue."
    parser = add_container_command(
        actions, "resume", "resume a container", description, "resume web"
    )
    set_handler(parser, resume_container, report="Resumed container {name}.")

    parser = add_container_command(
        actions,
        "migrate",
        "move a container to another node",
        "Move a container to another member. A running container is restarted; its local disks "
        "are copied before it stops. If this fails, it continues on its old node.",
        "migrate web node2",
    )
    parser.add_argument("node", metavar="NODE", help="the destination")
    parser.add_argument("--storage", metavar="STORAGE", help="the storage there for local disks")
    parser.add_argument(
        "--delete-snapshots", action="store_true", help="delete the snapshots of copied disks"
    )
    _add_timeout_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, migrate_container, report="Migrated container {name} to {node}.")
    _add_hooks(actions)


def _add_timeout_option(parser: argparse.ArgumentParser) -> None:
    text = "kill it if it has not shut down after this time; default: 60"
    parser.add_argument("--timeout", type=int, metavar="SECONDS", help=text)


def _add_hooks(actions: Subcommands) -> None:
    mount = add_command(
        actions,
        "mount",
        INTERNAL,
        "Mount the disks of a container that is about to start.",
        "slipway container mount web --from /var/lib/lxc/web/config",
    )
    mount.add_argument(
        "--from", dest="source", required=True, type=Path, metavar="FILE", help="its configuration"
    )
    release = add_command(
        actions,
        "release",
        INTERNAL,
        "Unmount the disks of a container that has stopped.",
        "slipway container release web",
    )
    for parser, handler in ((mount, mount_disks), (release, release_disks)):
        parser.add_argument("name", metavar="NAME", help="name of the container")
        parser.add_argument("--monitor", type=int, default=0, metavar="PID", help="LXC's process")
        set_handler(parser, handler)


def start_container(options: argparse.Namespace) -> int:
    """Start a container."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.boot_container, request)


def stop_container(options: argparse.Namespace) -> int:
    """Shut down a container."""
    request = model.StopRequest(
        **select_container(options),
        force=options.force,
        timeout=getattr(options, "timeout", None),
        no_kill=getattr(options, "no_kill", False),
    )
    return call_change(options, operations.shut_down_container, request)


def reboot_container(options: argparse.Namespace) -> int:
    """Reboot a container."""
    request = model.RebootRequest(**select_container(options), timeout=options.timeout)
    return call_change(options, operations.reboot_container, request)


def suspend_container(options: argparse.Namespace) -> int:
    """Suspend a container."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.suspend_container, request)


def resume_container(options: argparse.Namespace) -> int:
    """Resume a container."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.resume_container, request)


def migrate_container(options: argparse.Namespace) -> int:
    """Move a container to another member."""
    request = MigrateRequest(
        **select_container(options),
        node=options.node,
        storage=options.storage,
        delete_snapshots=options.delete_snapshots,
        timeout=options.timeout,
    )
    return call_change(options, migrate_to_node, request)


def mount_disks(options: argparse.Namespace) -> int:
    """Mount a container's disks."""
    request = hooks.MountRequest(name=options.name, monitor=options.monitor, source=options.source)
    call_operation(options, hooks.mount_disks, request)
    return 0


def release_disks(options: argparse.Namespace) -> int:
    """Unmount a container's disks."""
    request = hooks.ReleaseRequest(name=options.name, monitor=options.monitor)
    call_operation(options, hooks.release_mounted_disks, request)
    return 0
