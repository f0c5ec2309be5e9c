"""`slipway watch`: looks again and again, and tells people. The unit slipway-watch runs it."""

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
from agent.core.errors import SlipwayError
from agent.core.obstacle import obstacle_of
from agent.health import look
from agent.health.isolation import isolated
from agent.overview import server
from agent.overview.ask import Watch
from agent.overview.model import Answer, Overview
from agent.overview.parts import collect_here

# With a second look, and a dead member to wait for in both, people hear within a minute.
SECONDS = 40.0
# All members look in the same moment, and who speaks gives the others so long for it.
OTHERS_SECONDS = 4.0
# After so long nobody looks any more.
OLD_SECONDS = 600.0
log = logging.getLogger(__name__)


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `watch` to the command line."""
    parser = commands.add_parser("watch", description="How the machine is.")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    actions.add_parser("run", description="Look until it is ended.").set_defaults(function=run)
    actions.add_parser("show", description="What was seen, as JSON.").set_defaults(function=show)


def run(_options: argparse.Namespace) -> int:
    """Look and tell, for ever."""
    from agent.__main__ import make_parser

    parser = cache(make_parser)
    looks = {**look.LOOKS, "delivery": look.Look(check_delivery)}
    watcher, nodes = look.Watcher(look.load(), looks), Watch(own_name())

    def dispatch(words: Sequence[str]) -> int:
        options = parser(words[0]).parse_args(words)
        return int(options.function(options))

    def overview() -> Overview:
        # Pacemaker has answered most of it in this round already.
        return nodes.nodes_of(Answer(parts=collect_here("cluster", dispatch)))

    teller = Teller(nodes.own, overview)
    while True:
        with one_look():
            with isolated("this node's health"):
                look.save(watcher.look(time.time()))
                server.forget("node")
            time.sleep(OTHERS_SECONDS)
            try:
                teller.round(time.time())
            except Exception as error:
                log.warning("alerts cannot be processed now: %s", obstacle_of(error).what)
        time.sleep(SECONDS - time.time() % SECONDS)


def show(_options: argparse.Namespace) -> int:
    """Print what the last look saw. Raises SlipwayError when it is long ago."""
    seen = look.load()
    if seen.time and time.time() - seen.time > OLD_SECONDS:
        raise SlipwayError(
            "nobody looks at the machine any more", hint="systemctl restart slipway-watch"
        )
    print(seen.model_dump_json())
    return 0
