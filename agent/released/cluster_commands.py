"""Released functions of the cluster and of disk replacement that used the standard streams."""

from __future__ import annotations

import sys
import time
from collections.abc import Callable, Sequence

from agent.cluster.enrolment.socket_rpc import respond_once
from agent.cluster.enrolment_protocol import EnrolmentResponse
from agent.cluster.readdress import change_addresses
from agent.core.cli_progress import printing_messages
from agent.lifecycle.membership.joining import retry_until_done
from agent.node.disk.progress import report_percentages


def readdress(node: str, addresses: Sequence[str], own: str, *, explain: bool) -> None:
    """Change a member's addresses, or print the commands."""
    for line in change_addresses(node, addresses, own, dry_run=explain).commands:
        print(line)


def serve_one(answer: Callable[[bytes], EnrolmentResponse]) -> None:
    """Respond to the one request on standard input."""
    respond_once(sys.stdin.buffer, sys.stdout.buffer, answer)


def until_done(attempt: Callable[[], None], pause: Callable[[float], None] = time.sleep) -> None:
    """Repeat a join's attempt, and print each retry."""
    with printing_messages():
        retry_until_done(attempt, pause)


def follow(percent: Callable[[], float]) -> None:
    """Print a rebuild's progress until it is complete."""
    with printing_messages():
        report_percentages(percent)
