"""`slipway watch`: periodic health checks and notifications, run by slipway-watch.service."""

from __future__ import annotations

import argparse
import logging
import time
from collections.abc import Sequence
from functools import cache

from agent.alerts.delivery import read_delivery_health
from agent.alerts.notifier import Notifier
from agent.cluster.names import local_node_name
from agent.cluster.pacemaker.query import cached_queries
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.core.obstacle import describe_error_with_remedy
from agent.health import collector
from agent.health.isolation import isolate_failure
from agent.overview import reports
from agent.overview.client import OverviewPoller
from agent.overview.collector import collect_in_process
from agent.overview.model import NodeReport, Overview

# The check interval. A notification is sent within a minute, even with a confirming second check
# and a timeout for an offline node in both.
CHECK_INTERVAL_SECONDS = 40.0
# All nodes check at the same moment; the notifying node waits this long for the others' results.
PEER_WAIT_SECONDS = 4.0
# Results older than this mean that monitoring has stopped.
STALE_AFTER_SECONDS = 600.0
log = logging.getLogger(__name__)


def add_parser(commands: Subcommands) -> None:
    """Add `watch` to the command line."""
    actions = add_command_group(
        commands,
        "watch",
        INTERNAL,
        "Monitor this node's health. slipway-watch.service runs this.",
        "slipway watch show",
    )
    parser = add_command(
        actions,
        "run",
        INTERNAL,
        "Run health checks and send notifications until terminated.",
        "slipway watch run",
    )
    set_handler(parser, run_monitoring)
    parser = add_command(
        actions,
        "show",
        INTERNAL,
        "Print the latest health check results as JSON.",
        "slipway watch show",
    )
    set_handler(parser, show_health)


def run_monitoring(_options: argparse.Namespace) -> int:
    """Run health checks and send notifications until the process is terminated."""
    from agent.__main__ import make_parser

    parser = cache(make_parser)
    looks = {**collector.HEALTH_CHECKS, "delivery": collector.HealthCheck(read_delivery_health)}
    watcher, nodes = collector.HealthCollector(collector.load(), looks), OverviewPoller(
        local_node_name()
    )

    def dispatch(words: Sequence[str]) -> int:
        options = parser(words[0]).parse_args(words)
        return int(options.function(options))

    def overview() -> Overview:
        # Most of these Pacemaker queries are already cached in this round.
        return nodes.nodes_of(NodeReport(parts=collect_in_process("cluster", dispatch)))

    notifier = Notifier(nodes.own, overview)
    while True:
        with cached_queries():
            with isolate_failure("this node's health"):
                collector.save(watcher.look(time.time()))
                reports.delete_cached_report("node")
            time.sleep(PEER_WAIT_SECONDS)
            try:
                notifier.round(time.time())
            except Exception as error:
                log.warning(
                    "alerts cannot be processed now: %s", describe_error_with_remedy(error).what
                )
        time.sleep(CHECK_INTERVAL_SECONDS - time.time() % CHECK_INTERVAL_SECONDS)


def show_health(_options: argparse.Namespace) -> int:
    """Print the latest health check results. Raises SlipwayError if they are outdated."""
    results = collector.load()
    if results.time and time.time() - results.time > STALE_AFTER_SECONDS:
        raise SlipwayError(
            "health monitoring has stopped", hint="Run: systemctl restart slipway-watch"
        )
    print(results.model_dump_json())
    return 0
