"""`slipway alerts`: notification settings, test notifications and silences."""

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

from agent.alerts import settings, spool
from agent.alerts import state as alerts_state
from agent.alerts.delivery import configure_mailer
from agent.alerts.model import Notification
from agent.alerts.notifier import build_channels
from agent.alerts.outbox import Outbox
from agent.alerts.settings import SECRET_FIELDS, AlertSettings
from agent.cluster.local_store import LocalRecordStore
from agent.cluster.names import local_node_name
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.errors import SlipwayError
from agent.core.lock import file_lock
from agent.core.obstacle import describe_error_with_remedy

SETTING_KEYS = tuple(name.replace("_", "-") for name in AlertSettings.model_fields)
LOCK_PATH = Path("/run/slipway/alerts.lock")


def add_parser(commands: Subcommands) -> None:
    """Add `alerts` to the command line."""
    actions = add_command_group(
        commands,
        "alerts",
        "configure, test and silence notifications",
        "Configure the notifications that the cluster sends about problems, by email or webhook.",
        "slipway alerts set mail admin@example.org",
    )
    parser = add_command(
        actions,
        "show",
        "show the notification settings and silences",
        "Show the notification settings and the active silences. Secrets are not shown.",
        "slipway alerts show",
    )
    add_json_option(parser)
    set_handler(parser, show_settings)

    parser = add_command(
        actions,
        "set",
        "change a notification setting",
        "Change one setting for the whole cluster, or reset it if no value is given. Passwords "
        "and URLs are secrets: the command prompts for them, or reads them from standard input.",
        "slipway alerts set mail admin@example.org oncall@example.org",
        "slipway alerts set webhook",
    )
    parser.add_argument("key", choices=SETTING_KEYS, metavar="KEY", help=", ".join(SETTING_KEYS))
    parser.add_argument(
        "value", nargs="*", metavar="VALUE", help="new value; mail accepts several addresses"
    )
    set_handler(parser, change_setting, report="Saved the notification setting {key}.")

    parser = add_command(
        actions,
        "test",
        "send a test notification",
        "Send a test notification on each channel, wait for its delivery, and show the reply.",
        "slipway alerts test",
    )
    set_handler(parser, send_test_notification)

    parser = add_command(
        actions,
        "silence",
        "suppress notifications about a problem",
        "Suppress notifications about a problem for a limited time. `slipway problems --json` "
        "shows the names of problems. A node's name silences all alerts for that node.",
        "slipway alerts silence node1/disk 4h",
        "slipway alerts silence node1/disk --end",
    )
    parser.add_argument("name", metavar="PROBLEM", help="such as node1/disk, or node1")
    until = parser.add_mutually_exclusive_group(required=True)
    until.add_argument(
        "time", nargs="?", type=parse_duration, help="duration, such as 30m, 4h or 2d"
    )
    until.add_argument("--end", action="store_true", help="end the silence now")
    set_handler(
        parser,
        set_silence,
        report=lambda options: (
            "Ended the silence of {name}." if options.end else "Silenced {name} for {time}."
        ),
    )


def show_settings(options: argparse.Namespace) -> int:
    """Print the settings and active silences; with --json also the alerts that were sent."""
    current, state = settings.load().shown(), alerts_state.parse_alert_state(
        alerts_state.select_store().texts()
    )
    active = {name: end for name, end in state.silences.items() if end > time.time()}
    state = state.model_copy(update={"silences": active})
    if options.json:
        print(json.dumps({"settings": current, **state.model_dump(mode="json")}, indent=2))
        return 0
    for name, value in current.items():
        words = " ".join(value) if isinstance(value, list) else value
        print(f"{name.replace('_', '-'):22} {words or '-'}")
    for name, end in state.silences.items():
        print(f"silenced until {datetime.fromtimestamp(end):%Y-%m-%d %H:%M}: {name}")
    return 0


def change_setting(options: argparse.Namespace) -> int:
    """Change a setting. Raises SlipwayError."""
    name, store = options.key.replace("-", "_"), alerts_state.require_writable_store()
    value = _value(options, name)

    def edit(before: AlertSettings) -> AlertSettings:
        return replace_setting(before, name, value)

    with file_lock(LOCK_PATH):
        if isinstance(store, LocalRecordStore):
            changed = edit(settings.load())
        else:
            changed = settings.update_cluster(store, edit, settings.derive_cluster_key())
        settings.save(changed)
        _configure_mailer(changed)
    return 0


def _configure_mailer(current: AlertSettings) -> None:
    """Configure dma. A failure is only a warning, because slipway-watch retries."""
    try:
        configure_mailer(current)
    except (SlipwayError, OSError) as error:
        print(
            f"slipway: dma is not configured yet: {describe_error_with_remedy(error).what}",
            file=sys.stderr,
        )


def replace_setting(before: AlertSettings, name: str, value: object) -> AlertSettings:
    """Return validated settings with one value replaced. Raises SlipwayError."""
    try:
        return AlertSettings.model_validate(before.model_dump() | {name: value})
    except ValidationError as error:
        reasons = "; ".join(each["msg"] for each in error.errors(include_input=False))
        raise SlipwayError(f"invalid value for {name.replace('_', '-')}: {reasons}") from None


def _value(options: argparse.Namespace, name: str) -> object:
    words = options.value
    if name == "mail":
        return words
    if name not in SECRET_FIELDS:
        return " ".join(words) or AlertSettings.model_fields[name].default
    if words:
        raise SlipwayError(
            f"{options.key} is a secret, and every local user can see command-line arguments",
            hint=f"To be prompted for it, run: slipway alerts set {options.key}",
        )
    if sys.stdin.isatty():
        return getpass.getpass(f"{options.key} (empty: none): ").strip()
    return sys.stdin.readline().strip()


def send_test_notification(_options: argparse.Namespace) -> int:
    """Send a message now and print each server's reply. Returns 1 when a channel fails."""
    name, current = local_node_name(), settings.load()
    channels = build_channels(current)
    if not channels:
        raise SlipwayError(
            "no alert channel is configured", hint="Run: slipway alerts set mail ADDRESS"
        )
    if current.mail and not current.smarthost:
        channels["mail"] = partial(spool.send_and_wait, settings=current)
    text = f"This is a test notification from {name}.\n"
    letter = Notification(title=f"{name}: a test", text=text, level="info", time=time.time())
    failed = False
    for channel, send in channels.items():
        try:
            print(f"{channel}: sent: {send(letter)}", flush=True)
            Outbox().forget_failure(channel)
        except SlipwayError as error:
            failed = True
            print(f"{channel}: failed: {error}", flush=True)
    return int(failed)


def set_silence(options: argparse.Namespace) -> int:
    """Begin or end a silence. Raises SlipwayError."""
    now = time.time()
    end = now + options.time.total_seconds() if options.time else None
    alerts_state.set_silence(alerts_state.require_writable_store(), options.name, end, now)
    return 0
