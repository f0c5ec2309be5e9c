"""`slipway alerts`: notification settings, test notifications and silences."""

from __future__ import annotations

import argparse
import getpass
import sys
from datetime import datetime

from agent.commands.calls import call_operation
from agent.commands.input_files import (
    read_input_line,
)
from agent.commands.output import print_json
from agent.commands.parsers import Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.duration import parse_duration
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.monitoring.alerts import operations
from agent.monitoring.alerts.operations import SETTING_KEYS, SettingRequest, SilenceRequest
from agent.monitoring.alerts.settings import SECRET_FIELDS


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
    parser.set_defaults(takes_secret=True)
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
    state = call_operation(options, operations.read_alerts, Request())
    if options.json:
        return print_json(state)
    for name, value in state.settings.items():
        words = " ".join(value) if isinstance(value, list) else value
        print(f"{name.replace('_', '-'):22} {words or '-'}")
    for name, end in state.silences.items():
        print(f"silenced until {datetime.fromtimestamp(end):%Y-%m-%d %H:%M}: {name}")
    return 0


def change_setting(options: argparse.Namespace) -> int:
    """Change a setting. Raises SlipwayError."""
    if options.key.replace("-", "_") in SECRET_FIELDS:
        request = SettingRequest(key=options.key, secret=_read_secret(options))
    else:
        request = SettingRequest(key=options.key, values=options.value)
    call_operation(options, operations.save_setting, request)
    return 0


def _read_secret(options: argparse.Namespace) -> str:
    if options.value:
        raise SlipwayError(
            f"{options.key} is a secret, and every local user can see command-line arguments",
            hint=f"To be prompted for it, run: slipway alerts set {options.key}",
            code=ErrorCode.INVALID,
        )
    if sys.stdin.isatty():
        return getpass.getpass(f"{options.key} (empty: none): ").strip()
    return read_input_line()


def send_test_notification(_options: argparse.Namespace) -> int:
    """Send a message now and print each server's reply. Returns 1 when a channel fails."""
    return 1 if call_operation(_options, operations.probe_channels, Request()) else 0


def set_silence(options: argparse.Namespace) -> int:
    """Begin or end a silence. Raises SlipwayError."""
    seconds = options.time.total_seconds() if options.time else 0
    request = SilenceRequest(name=options.name, seconds=seconds)
    call_operation(options, operations.save_silence, request)
    return 0
