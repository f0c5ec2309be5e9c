"""`slipway watch`: periodic health checks and notifications, run by slipway-watch.service."""

from __future__ import annotations

import argparse
import logging
import time
from collections.abc import Sequence
from functools import cache

from agent.alerts.delivery import check_delivery
from agent.alerts.tell import Teller
from agent.cluster.names import own_name
from agent.cluster.pacemaker.ask import one_look
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.errors import SlipwayError
from agent.core.obstacle import obstacle_of
from agent.health import look
from agent.health.isolation import isolated
from agent.overview import server
from agent.overview.ask import Watch
from agent.overview.model import Answer, Overview
from agent.overview.parts import collect_here

# The check interval. A notification is sent within a minute, even with a confirming second check
# and a timeout for an offline node in both.
SECONDS = 40.0
# All nodes check at the same moment; the notifying node waits this long for the others' results.
OTHERS_SECONDS = 4.0
# Results older than this mean that monitoring has stopped.
OLD_SECONDS = 600.0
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
    set_handler(parser, run)
    parser = add_command(
        actions,
        "show",
        INTERNAL,
        "Print the latest health check results as JSON.",
        "slipway watch show",
    )
    set_handler(parser, show)


def run(_options: argparse.Namespace) -> int:
    """Run health checks and send notifications until the process is terminated."""
    from agent.__main__ import make_parser

    parser = cache(make_parser)
    looks = {**look.LOOKS, "delivery": look.Look(check_delivery)}
    watcher, nodes = look.Watcher(look.load(), looks), Watch(own_name())

    def dispatch(words: Sequence[str]) -> int:
        options = parser(words[0]).parse_args(words)
        return int(options.function(options))

    def overview() -> Overview:
        # Most of these Pacemaker queries are already cached in this round.
        return nodes.nodes_of(Answer(parts=collect_here("cluster", dispatch)))

    notifier = Teller(nodes.own, overview)
    while True:
        with one_look():
            with isolated("this node's health"):
                look.save(watcher.look(time.time()))
                server.forget("node")
            time.sleep(OTHERS_SECONDS)
            try:
                notifier.round(time.time())
            except Exception as error:
                log.warning("alerts cannot be processed now: %s", obstacle_of(error).what)
        time.sleep(SECONDS - time.time() % SECONDS)


def show(_options: argparse.Namespace) -> int:
    """Print the latest health check results. Raises SlipwayError if they are outdated."""
    results = look.load()
    if results.time and time.time() - results.time > OLD_SECONDS:
        raise SlipwayError(
            "health monitoring has stopped", hint="Run: systemctl restart slipway-watch"
        )
    print(results.model_dump_json())
    return 0
