"""`slipway alerts`: who is told what is wrong, and what nobody wants to hear."""

from __future__ import annotations

import argparse
import getpass
import json
import sys
import time
from datetime import datetime
from functools import partial
from pathlib import Path

from pydantic import ValidationError

from agent.alerts import memory, settings, spool
from agent.alerts.delivery import configure_mailer
from agent.alerts.memory import Files
from agent.alerts.model import Letter
from agent.alerts.outbox import Outbox
from agent.alerts.settings import SECRETS, Settings
from agent.alerts.tell import ways
from agent.cluster.names import own_name
from agent.core.duration import duration
from agent.core.errors import SlipwayError
from agent.core.lock import locked
from agent.core.obstacle import obstacle_of

KEYS = tuple(name.replace("_", "-") for name in Settings.model_fields)
LOCK = Path("/run/slipway/alerts.lock")


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `alerts` to the command line."""
    parser = commands.add_parser("alerts", help="who is told what is wrong")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    showing = actions.add_parser(
        "show",
        help="show who is told, and what is silenced",
        description="Show who is told, and what is silenced. Secrets are not shown.",
    )
    showing.add_argument("--json", action="store_true", help="print an object")
    showing.set_defaults(function=show)
    setting = actions.add_parser(
        "set",
        help="change whom the cluster tells, or how",
        description="Change one setting for the whole cluster; without a value it is removed. "
        "Passwords and web addresses are not arguments: they are asked for, or read from standard "
        "input.",
    )
    setting.add_argument("key", choices=KEYS, metavar="KEY", help=", ".join(KEYS))
    setting.add_argument("value", nargs="*", metavar="VALUE", help="several are for mail")
    setting.set_defaults(function=change)
    actions.add_parser(
        "test",
        help="send a message now",
        description="Send a test message on each channel, wait for it, and show the reply.",
    ).set_defaults(function=test)
    silencing = actions.add_parser(
        "silence",
        help="do not tell of a problem for a while",
        description="Tell nobody of a problem for a while. `slipway problems --json` has the "
        "names. That of a node is good for all that it has.",
    )
    silencing.add_argument("name", metavar="PROBLEM", help="like node1/disk, or node1")
    until = silencing.add_mutually_exclusive_group(required=True)
    until.add_argument("time", nargs="?", type=duration, help="such as 30m, 4h or 2d")
    until.add_argument("--end", action="store_true", help="tell of it again")
    silencing.set_defaults(function=silence)


def show(options: argparse.Namespace) -> int:
    """Print settings, silences, and what was told."""
    chosen, seen = settings.load().shown(), memory.recall(memory.store().texts())
    active = {name: end for name, end in seen.silences.items() if end > time.time()}
    seen = seen.model_copy(update={"silences": active})
    if options.json:
        print(json.dumps({"settings": chosen, **seen.model_dump(mode="json")}, indent=2))
        return 0
    for name, value in chosen.items():
        words = " ".join(value) if isinstance(value, list) else value
        print(f"{name.replace('_', '-'):22} {words or '-'}")
    for name, end in seen.silences.items():
        print(f"silenced until {datetime.fromtimestamp(end):%Y-%m-%d %H:%M}: {name}")
    return 0


def change(options: argparse.Namespace) -> int:
    """Change a setting. Raises SlipwayError."""
    name, place = options.key.replace("-", "_"), memory.writable_store()
    value = _value(options, name)

    def edit(before: Settings) -> Settings:
        return changed_settings(before, name, value)

    with locked(LOCK):
        if isinstance(place, Files):
            changed = edit(settings.load())
        else:
            changed = settings.update_cluster(place, edit, settings.cluster_key())
        settings.save(changed)
        _configure_mailer(changed)
    return 0


def _configure_mailer(chosen: Settings) -> None:
    """The setting is stored, and slipway-watch tries this again: a failure is only a warning."""
    try:
        configure_mailer(chosen)
    except (SlipwayError, OSError) as error:
        print(f"slipway: dma is not configured yet: {obstacle_of(error).what}", file=sys.stderr)


def changed_settings(before: Settings, name: str, value: object) -> Settings:
    """The settings with another value. Raises SlipwayError."""
    try:
        return Settings.model_validate(before.model_dump() | {name: value})
    except ValidationError as error:
        wrong = "; ".join(each["msg"] for each in error.errors(include_input=False))
        raise SlipwayError(f"this cannot be {name.replace('_', '-')}: {wrong}") from None


def _value(options: argparse.Namespace, name: str) -> object:
    words = options.value
    if name == "mail":
        return words
    if name not in SECRETS:
        return " ".join(words) or Settings.model_fields[name].default
    if words:
        raise SlipwayError(
            f"{options.key} is a secret, and every user sees arguments",
            hint=f"slipway alerts set {options.key}, which asks for it",
        )
    if sys.stdin.isatty():
        return getpass.getpass(f"{options.key} (empty: none): ").strip()
    return sys.stdin.readline().strip()


def test(_options: argparse.Namespace) -> int:
    """Send a message now and print each server's reply. Returns 1 when a channel fails."""
    name, chosen = own_name(), settings.load()
    channels = ways(chosen)
    if not channels:
        raise SlipwayError(
            "no alert channel is configured", hint="Run: slipway alerts set mail ADDRESS"
        )
    if chosen.mail and not chosen.smarthost:
        channels["mail"] = partial(spool.send_and_wait, settings=chosen)
    text = f"{name} can tell you when something is wrong.\n"
    letter = Letter(title=f"{name}: a test", text=text, level="info", time=time.time())
    failed = False
    for channel, send in channels.items():
        try:
            print(f"{channel}: sent: {send(letter)}", flush=True)
            Outbox().forget_failure(channel)
        except SlipwayError as error:
            failed = True
            print(f"{channel}: failed: {error}", flush=True)
    return int(failed)


def silence(options: argparse.Namespace) -> int:
    """Begin or end a silence. Raises SlipwayError."""
    now = time.time()
    end = now + options.time.total_seconds() if options.time else None
    memory.set_silence(memory.writable_store(), options.name, end, now)
    return 0
