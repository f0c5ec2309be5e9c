"""The subcommands of `slipway vm` that change whether a VM runs."""

from __future__ import annotations

import argparse

from agent.commands.calls import call_change
from agent.commands.parsers import Subcommands
from agent.commands.vm.common import add_vm_arguments, select_vm
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.guests import operations as guests


def add_parsers(actions: Subcommands) -> None:
    """Add the subcommands."""
    parser = add_command(
        actions,
        "start",
        "start a VM",
        "Start a VM. Pacemaker starts an HA-managed VM.",
        "slipway vm start web",
    )
    add_vm_arguments(parser)
    set_handler(parser, start_vm, report="Requested the start of VM {name}.")


def start_vm(options: argparse.Namespace) -> int:
    """Start a VM."""
    request = guests.StartRequest(**select_vm(options), kind="vm")
    return call_change(options, guests.start_guest, request)
