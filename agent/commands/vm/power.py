"""The subcommands of `slipway vm` that change whether a VM runs, and those for its console."""

from __future__ import annotations

import argparse
import math
import os
import sys
from functools import partial

from agent.cluster.names import local_node_name
from agent.commands.calls import add_no_wait_option, call_change, call_operation
from agent.commands.guest_selection import (
    add_power_command,
)
from agent.commands.parsers import Subcommands
from agent.commands.request_options import add_request_options, read_request
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.foreground import run_in_foreground
from agent.core.wait import poll_until
from agent.guests.vm import model, operations


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    parser = add_power_command(
        actions, "vm", "start", "start a VM", "Start a VM, and wait until it runs."
    )
    add_no_wait_option(parser)
    set_handler(parser, start_vm, report="Started VM {name}.")

    parser = add_power_command(
        actions,
        "vm",
        "stop",
        "shut down a VM",
        "Shut down a VM, and wait until it is off. Pacemaker powers off an HA-managed VM that has "
        "not shut down after 5 minutes.",
    )
    add_request_options(parser, model.StopRequest)
    parser.add_argument(
        "--no-kill",
        dest="force_after_timeout",
        action="store_false",
        help="fail after the timeout, and leave it running; this is the default",
    )
    add_no_wait_option(parser)
    set_handler(parser, stop_vm, report="Stopped VM {name}.")

    parser = add_power_command(
        actions,
        "vm",
        "reboot",
        "reboot a VM",
        "Ask a VM to reboot. If changes wait for a restart, shut it down and start it instead.",
    )
    add_request_options(parser, model.RebootRequest)
    add_no_wait_option(parser)
    set_handler(parser, reboot_vm, report="VM {name} is rebooting.")

    parser = add_power_command(
        actions, "vm", "suspend", "pause a VM", "Pause a VM. It keeps its RAM on the node."
    )
    set_handler(parser, suspend_vm, report="Suspended VM {name}.")

    parser = add_power_command(
        actions,
        "vm",
        "hibernate",
        "save a VM's RAM, and stop it",
        "Save a VM's RAM on its node's system disk, and stop it. `slipway vm start` continues it.",
    )
    add_no_wait_option(parser)
    set_handler(parser, hibernate_vm, report="Hibernated VM {name}.")

    parser = add_power_command(
        actions, "vm", "resume", "continue a paused VM", "Let a suspended VM continue."
    )
    set_handler(parser, resume_vm, report="Resumed VM {name}.")

    parser = add_command(
        actions,
        "console",
        "connect to a VM's serial console",
        "Connect to the serial console of a VM on any member. Press Ctrl-] to leave.",
        "slipway vm console web",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    parser.add_argument("--force", action="store_true", help="disconnect another session")
    set_handler(parser, open_console)

    description, example = (
        "Press keys on a VM's keyboard.",
        "slipway vm send-keys web ctrl-alt-delete",
    )
    parser = add_command(actions, "send-keys", "press keys in a VM", description, example)
    add_vm_arguments(parser)
    parser.add_argument("keys", metavar="KEYS", help="QEMU's names of the keys, joined by hyphens")
    parser.set_defaults(takes_secret=True)
    set_handler(parser, send_keys)

    parser = add_command(
        actions,
        "exec",
        "run a command in a VM",
        "Have a VM's guest agent run a command, and print up to 256 KiB of its output when it has "
        "exited. The exit status is the command's.",
        "slipway vm exec web -- cloud-init status",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    parser.add_argument("command", nargs="+", metavar="COMMAND", help="a program and its arguments")
    parser.set_defaults(takes_secret=True)
    set_handler(parser, run_program)


def start_vm(options: argparse.Namespace) -> int:
    """Start a VM."""
    return call_change(options, operations.boot_vm, model.VmRequest(**select_vm(options)))


def stop_vm(options: argparse.Namespace) -> int:
    """Stop a VM."""
    request = read_request(model.StopRequest, options)
    return call_change(options, operations.shut_down_vm, request)


def reboot_vm(options: argparse.Namespace) -> int:
    """Reboot a VM."""
    request = read_request(model.RebootRequest, options)
    return call_change(options, operations.reboot_running_vm, request)


def suspend_vm(options: argparse.Namespace) -> int:
    """Pause a VM."""
    return call_change(options, operations.pause_vm, model.VmRequest(**select_vm(options)))


def hibernate_vm(options: argparse.Namespace) -> int:
    """Save a VM's RAM."""
    return call_change(options, operations.hibernate_vm, model.VmRequest(**select_vm(options)))


def run_program(options: argparse.Namespace) -> int:
    """Run a command through the guest agent, and return its exit status."""
    request = model.ExecRequest(name=options.name, words=options.command)
    pid = call_operation(options, operations.start_program_in_vm, request)
    query = model.ProgramQuery(name=options.name, pid=pid)
    read = partial(call_operation, options, operations.read_program_in_vm, query)
    state = poll_until(lambda each: each.exited, read, math.inf, eager=True)
    print(state.output, end="")
    print(state.errors, end="", file=sys.stderr)
    if state.truncated:
        print("Warning: the output is incomplete.", file=sys.stderr)
    return 128 + state.signal % 128 if state.signal else min(abs(state.status or 0), 255)


def resume_vm(options: argparse.Namespace) -> int:
    """Let a paused VM continue."""
    return call_change(options, operations.continue_vm, model.VmRequest(**select_vm(options)))


def send_keys(options: argparse.Namespace) -> int:
    """Press keys."""
    request = read_request(model.KeysRequest, options, keys=options.keys)
    return call_change(options, operations.send_vm_keys, request)


def open_console(options: argparse.Namespace) -> int:
    """Connect the terminal to a VM's serial console."""
    console = call_operation(options, operations.find_vm_console, model.VmQuery(name=options.name))
    own = local_node_name()
    if console.node != own and os.geteuid() != 0:
        raise SlipwayError(
            f"the VM runs on {console.node}, and only root can connect to another member's console",
            hint=f"Run: sudo slipway vm console {options.name}",
            code=ErrorCode.FORBIDDEN,
        )
    virsh = ("virsh", "--connect", console.choose_uri(own))
    force = ("--force",) if options.force else ()
    return run_in_foreground((*virsh, "console", "--domain", console.domain, *force))
