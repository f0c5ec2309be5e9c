"""`slipway events`: what was wrong, and what people did, on all members."""

from __future__ import annotations

import argparse
import json
import time
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from typing import Any

from agent.cluster.names import own_name
from agent.core import history
from agent.overview.ask import Watch, fetch
from agent.overview.model import Answer


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `events` to the command line."""
    parser = commands.add_parser(
        "events",
        help="show what was wrong, and what people did",
        description="Show what was wrong in the cluster, and what people did with `slipway`, in "
        "the last 90 days, the newest last.",
    )
    parser.add_argument("--json", action="store_true", help="print a list of objects")
    parser.add_argument("--last", type=int, default=0, metavar="NUMBER", help="only so many")
    parser.add_argument("--here", action="store_true", help="only what this node remembers")
    parser.set_defaults(function=show)


def show(options: argparse.Namespace) -> int:
    """Print them."""
    if options.here:
        rows = [event.model_dump() for event in history.events(time.time())]
    else:
        rows = merged(_ask())
    rows = rows[-options.last :] if options.last > 0 else rows
    print(json.dumps(rows) if options.json else "\n".join(map(line, rows)) or "nothing happened")
    return 0


def _ask() -> dict[str, Answer]:
    """What each member remembers."""
    watch = Watch(own_name())
    watch.take("", watch.fetch("127.0.0.1", "cluster"))
    hosts = {name: host for name, (host, _) in watch.places().items() if name}
    with ThreadPoolExecutor(max_workers=64) as pool:
        asking = {name: pool.submit(fetch, host, "events") for name, host in hosts.items()}
        return {name: answer.result() for name, answer in asking.items()}


def merged(answers: Mapping[str, Answer]) -> list[dict[str, Any]]:
    """All events with the node that remembers them, the oldest first. Who says nothing, as members
    of older versions, has none.
    """
    said = ((node, answer.parts.get("events")) for node, answer in answers.items())
    rows: Iterable[dict[str, Any]] = (
        {**event, "node": node} for node, part in said if part for event in part.value or ()
    )
    return sorted(rows, key=lambda event: float(event["time"]))


def line(event: Mapping[str, Any]) -> str:
    """An event for a person."""
    at = datetime.fromtimestamp(event["time"])
    who = f"{event['who']}: " if event["who"] else f"{event['kind']}: "
    who += "failed: " if event["kind"] == "failed" else ""
    on = f"  {event['node']}" if "node" in event else ""
    return f"{at:%Y-%m-%d %H:%M}{on}  {who}{event['what']}"
