"""The arguments that every change of a VM has."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.parsers import add_dry_run_option


def add_vm_arguments(parser: argparse.ArgumentParser) -> None:
    """Add NAME and --dry-run."""
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    add_dry_run_option(parser)


def select_vm(options: argparse.Namespace) -> dict[str, Any]:
    """Return those arguments as the fields of agent.guests.vm.model.VmRequest."""
    return {"name": options.name, "dry_run": options.explain}
