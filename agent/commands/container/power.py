"""The commands that start, stop, suspend and migrate containers."""

from __future__ import annotations

import argparse
from pathlib import Path

from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.container.common import select_container
from agent.commands.guest_selection import (
    add_guests_arguments,
    add_power_command,
)
from agent.commands.parsers import INTERNAL, Subcommands
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests.container import disk_hooks as hooks
from agent.guests.container import model, operations
from agent.guests.container.migration.departure import MigrateRequest
from agent.guests.container.migration.operations import migrate_to_node


def add_parsers(actions: Subcommands) -> None:
    """Add `start`, `stop`, `reboot`, `suspend`, `resume`, `migrate`, and the commands of hooks."""
    parser = add_power_command(
        actions,
        "container",
        "start",
        "start a container",
        "Start a container, and wait until it runs.",
    )
    set_handler(parser, start_container, report="Started container {name}.")

    description = (
        "Shut down a container. If it is HA-managed, it stays stopped, and Pacemaker kills it if "
        "it has not shut down after 5 minutes."
    )
    parser = add_power_command(actions, "container", "stop", "shut down a container", description)
    add_request_options(parser, model.StopRequest)
    parser.add_argument(
        "--no-kill",
        dest="force_after_timeout",
        action="store_false",
        help="fail after the timeout, and leave it running; this is the default",
    )
    set_handler(parser, stop_container, report="Stopped container {name}.")

    description = (
        "Shut down a container and start it. This applies all pending changes. The command fails "
        "if the container has not shut down after the timeout."
    )
    parser = add_power_command(actions, "container", "reboot", "restart a container", description)
    add_request_options(parser, model.RebootRequest)
    set_handler(parser, reboot_container, report="Rebooted container {name}.")

    description = "Freeze the processes of a container. They keep their memory."
    parser = add_power_command(actions, "container", "suspend", "pause a container", description)
    set_handler(parser, suspend_container, report="Suspended container {name}.")

    description = "Let the processes of a suspended container continue."
    parser = add_power_command(actions, "container", "resume", "resume a container", description)
    set_handler(parser, resume_container, report="Resumed container {name}.")

    parser = add_command(
        actions,
        "migrate",
        "move a container to another node",
        "Move a container to another member. A running container is restarted. Its local disks are "
        "copied before it stops. If this fails, or it has not shut down after the timeout, it "
        "stays on its old node.",
        "slipway container migrate web node2",
    )
    add_guests_arguments(parser, "container", with_destination=True)
    add_request_options(parser, MigrateRequest)
    add_no_wait_option(parser)
    set_handler(parser, migrate_container, report="Migrated container {name} to {node}.")
    _add_hooks(actions)


def _add_hooks(actions: Subcommands) -> None:
    mount = add_command(
        actions,
        "mount",
        INTERNAL,
        "Mount the disks of a container that is about to start.",
        "slipway container mount web --from /var/lib/lxc/web/config",
    )
    release = add_command(
        actions,
        "release",
        INTERNAL,
        "Unmount the disks of a container that has stopped.",
        "slipway container release web",
    )
    stage = add_command(
        actions,
        "stage",
        INTERNAL,
        "Provide the node's directories and devices to a container that is about to start.",
        "slipway container stage web --from /var/lib/lxc/web/config",
    )
    unstage = add_command(
        actions,
        "unstage",
        INTERNAL,
        "Unmount them on the node, once the container has its own mounts.",
        "slipway container unstage web",
    )
    for parser in (mount, stage):
        parser.add_argument(
            "--from",
            dest="source",
            required=True,
            type=Path,
            metavar="FILE",
            help="its configuration",
        )
    handlers = {
        mount: mount_disks,
        release: release_disks,
        stage: stage_grants,
        unstage: unstage_grants,
    }
    for parser, handler in handlers.items():
        parser.add_argument("name", metavar="NAME", help="name of the container")
        set_handler(parser, handler)
    for parser in (mount, release):
        parser.add_argument("--monitor", type=int, default=0, metavar="PID", help="LXC's process")


def start_container(options: argparse.Namespace) -> int:
    """Start a container."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.boot_container, request)


def stop_container(options: argparse.Namespace) -> int:
    """Shut down a container."""
    request = read_request(model.StopRequest, options)
    return call_change(options, operations.shut_down_container, request)


def reboot_container(options: argparse.Namespace) -> int:
    """Reboot a container."""
    request = read_request(model.RebootRequest, options)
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
    request = read_request(MigrateRequest, options, node=options.node)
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


def stage_grants(options: argparse.Namespace) -> int:
    """Provide a container's grants."""
    request = hooks.MountRequest(name=options.name, source=options.source)
    call_operation(options, hooks.stage_grants, request)
    return 0


def unstage_grants(options: argparse.Namespace) -> int:
    """Unmount a container's grants on the node."""
    call_operation(options, hooks.unstage_grants, hooks.ReleaseRequest(name=options.name))
    return 0
