"""The commands that create, clone and delete containers."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.calls import add_no_wait_option, add_node_option, call_change
from agent.commands.container.common import add_container_command, select_container
from agent.commands.parsers import Subcommands
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.container import model, operations

NIC_VALUES = ("bridge", "vlan", "rate", "mac", "mtu", "interface", "index")
NIC_KEYS = {"ip": "addresses", "gateway": "gateways"}


def add_parsers(actions: Subcommands) -> None:
    """Add `create`, `clone`, `template` and `delete`."""
    _add_create(actions)
    parser = add_container_command(
        actions,
        "clone",
        "clone a container",
        "Create a container with the disk contents and limits of another one, and its own NICs.",
        "clone web web2",
    )
    parser.add_argument("new", metavar="NEW", help="name of the clone")
    add_request_options(parser, model.CloneRequest)
    add_no_wait_option(parser)
    set_handler(parser, clone_container, report="Cloned container {name} to {new}.")

    parser = add_container_command(
        actions,
        "template",
        "convert a container to a template for clones",
        "Make a stopped container a template, which can be cloned but not started.",
        "template web",
    )
    add_request_options(parser, model.TemplateRequest)
    set_handler(parser, convert_container, report="Converted container {name}.")

    parser = add_container_command(
        actions,
        "delete",
        "delete a container, its disks and its snapshots",
        "Delete a container with its disks and all of its snapshots. This cannot be undone. "
        "Backups are kept.",
        "delete web",
    )
    set_handler(
        parser,
        delete_container,
        question="Delete container {name} with its disk and all of its snapshots?",
        report="Deleted container {name}.",
    )


def _add_create(actions: Subcommands) -> None:
    parser = add_container_command(
        actions,
        "create",
        "create a container from a template",
        "Create an unprivileged container from a template. If this fails, nothing is left behind. "
        "Write sizes as 512M or 4G. Without --node, a container on shared storage goes to the "
        "member with the most free memory.",
        "create web --template debian/13/amd64 --memory 1G",
        "create db --template debian/13 --storage nas --volume /srv:20G --start",
    )
    add_request_options(parser, model.CreateRequest)
    parser.add_argument(
        "--volume",
        action="append",
        default=[],
        metavar="PATH:SIZE[:STORAGE]",
        help="a further disk, which is mounted at PATH; can be repeated",
    )
    parser.add_argument(
        "--nic",
        action="append",
        default=[],
        metavar="KEY=VALUE,...",
        help="a further NIC; the keys are index and the network options below; can be repeated",
    )
    add_node_option(parser)
    add_no_wait_option(parser)
    # A private key may be given by mistake.
    parser.set_defaults(takes_secret=True)
    set_handler(parser, create_container, report="Created container {name}.")


def create_container(options: argparse.Namespace) -> int:
    """Create a container from a template."""
    nics = [_parse_nic(text) for text in getattr(options, "nic", ())]
    volumes = [_parse_volume(text) for text in getattr(options, "volume", ())]
    request = read_request(model.CreateRequest, options, nics=nics, volumes=volumes)
    return call_change(options, operations.create_from_template, request)


def _parse_nic(text: str) -> dict[str, Any]:
    values: dict[str, Any] = {}
    for key, _, value in (pair.partition("=") for pair in text.split(",")):
        if not value or key not in (*NIC_VALUES, *NIC_KEYS):
            raise SlipwayError(
                f"invalid NIC: {text!r}",
                hint="write it like bridge=vmbr1,vlan=20,ip=192.0.2.10/24",
                code=ErrorCode.INVALID,
            )
        if key in NIC_KEYS:
            values.setdefault(NIC_KEYS[key], []).append(value)
        else:
            values[key] = value
    return values


def _parse_volume(text: str) -> dict[str, str]:
    if text.count(":") not in (1, 2):
        raise SlipwayError(
            f"invalid volume: {text!r}", hint="write it like /srv:20G", code=ErrorCode.INVALID
        )
    return dict(zip(("path", "size", "storage"), text.split(":"), strict=False))


def clone_container(options: argparse.Namespace) -> int:
    """Clone a container."""
    request = read_request(model.CloneRequest, options, new=options.new)
    return call_change(options, operations.create_clone, request)


def convert_container(options: argparse.Namespace) -> int:
    """Convert a container to a template, or back."""
    request = read_request(model.TemplateRequest, options)
    return call_change(options, operations.convert_to_template, request)


def delete_container(options: argparse.Namespace) -> int:
    """Delete a container with its disk and snapshots."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.remove_container, request)
