"""The options that `slipway vm create` and `slipway vm set` share."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.request_options import add_request_options, read_values
from agent.commands.vm.common import select_vm
from agent.guests.vm.model import SetRequest

# The value of --watchdog that removes the device.
NONE = "none"


def add_settings_options(
    parser: argparse.ArgumentParser, model: type[SetRequest] = SetRequest
) -> None:
    """Add the options of a request, and --watchdog, which sets two of its fields."""
    add_request_options(parser, model)
    parser.add_argument(
        "--watchdog",
        choices=("reset", "poweroff", "pause", NONE),
        help="give it a watchdog with this action; none removes the device",
    )


def select_settings(
    options: argparse.Namespace, model: type[SetRequest] = SetRequest
) -> dict[str, Any]:
    """Return the arguments of a request, with the contents of the files that options name."""
    values = read_values(model, options)
    if options.watchdog:
        device, action = ("", "") if options.watchdog == NONE else ("i6300esb", options.watchdog)
        values["devices"] = {"watchdog": device, "watchdog_action": action} | values["devices"]
    return values | select_vm(options)
