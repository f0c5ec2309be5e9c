"""The functions of 0.3.0 that added and read the options which requests now declare."""

from __future__ import annotations

import argparse
from typing import Any

from pydantic import BaseModel

from agent.access.model import NEW_POOL
from agent.commands.request_options import add_request_options, read_values
from agent.guests.container import model as container
from agent.guests.metadata import MetadataRequest
from agent.guests.numbers.model import NEW_NUMBER
from agent.guests.vm.model import NicSettings

_METADATA = ("tags", "description", "start_order", "start_delay", "protected")
CREATE_DEFAULTS: dict[str, Any] = {
    **{name: [] for name in ("nic", "volume", "ssh_key")},
    **dict.fromkeys(("start", "no_default_nic", "any_node"), False),
    **dict.fromkeys(("password_file", "cpu_weight", "number", "pool", *_METADATA)),
    "swap": "0",
}


def _select_all(model: type[BaseModel], options: argparse.Namespace) -> dict[str, Any]:
    return dict.fromkeys(model.model_fields) | read_values(model, options)


def add_number_option(parser: argparse.ArgumentParser) -> None:
    """Add the option for a new guest's number."""
    parser.add_argument("--number", type=int, help=NEW_NUMBER.help)


def add_pool_option(parser: argparse.ArgumentParser) -> None:
    """Add the option for a new guest's pool."""
    parser.add_argument("--pool", help=NEW_POOL.help)


def add_metadata_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for a guest's metadata."""
    add_request_options(parser, MetadataRequest)


def select_metadata(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options."""
    return {name: getattr(options, name) for name in _METADATA}


def add_vm_nic_options(group: argparse._ActionsContainer) -> None:
    """Add the options for a VM's NIC."""
    add_request_options(group, NicSettings)


def select_vm_nic(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options."""
    return _select_all(NicSettings, options)


def add_dns_options(parser: argparse.ArgumentParser) -> None:
    """Add the options for a container's DNS settings."""
    add_request_options(parser, container.DnsRequest)


def select_dns(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options."""
    return _select_all(container.DnsRequest, options)


def add_container_nic_options(parser: argparse.ArgumentParser, default: str) -> None:
    """Add the options for a container's NIC. `default` describes its bridge without --bridge."""
    add_request_options(parser, container.NicSettings)
    parser._option_string_actions["--bridge"].help = f"bridge for the NIC; default: {default}"


def select_container_nic(options: argparse.Namespace) -> dict[str, Any]:
    """Return the values of those options."""
    return read_values(container.NicSettings, options)
