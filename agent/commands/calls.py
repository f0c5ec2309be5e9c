"""How a command calls an operation, and the options that control the call."""

from __future__ import annotations

import argparse
from typing import TypeVar

from agent.commands.guest_numbers import resolve_numbers
from agent.core.cli_progress import printing_messages
from agent.core.cli_terminal import TaskStarted
from agent.core.operation import Operation, Plan, RequestT, ResultT
from agent.runtime.dispatch import router

PlanT = TypeVar("PlanT", bound=Plan)


def add_node_option(parser: argparse.ArgumentParser) -> None:
    """Add --node, for a command that acts on a node and not on a guest that can be located."""
    parser.add_argument(
        "--node", dest="target_node", metavar="NODE", help="run on this member; default: this node"
    )


def add_no_wait_option(parser: argparse.ArgumentParser) -> None:
    """Add --no-wait, for a command whose operation is a task."""
    parser.add_argument(
        "--no-wait", action="store_true", help="print the task's ID instead of waiting for it"
    )


def call_operation(
    options: argparse.Namespace, operation: Operation[RequestT, ResultT], request: RequestT
) -> ResultT:
    """Call an operation, print its messages, and return its result. Raises its error."""
    node = getattr(options, "target_node", None) or ""
    with printing_messages():
        request = resolve_numbers(operation, request)
        if not getattr(options, "no_wait", False):
            return router.call(operation, request, node)
        outcome = router.submit(operation, request, node)
    if isinstance(outcome, router.StartedTask):
        raise TaskStarted(outcome.id)
    return outcome


def call_change(
    options: argparse.Namespace, operation: Operation[RequestT, PlanT], request: RequestT
) -> int:
    """Call an operation that changes something, print a dry run's plan, and return status 0."""
    for line in call_operation(options, operation, request).commands:
        print(line)
    return 0
