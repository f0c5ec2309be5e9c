"""The commands that create, clone and delete containers."""

from __future__ import annotations

import argparse
from typing import Any

from agent.commands.calls import add_no_wait_option, add_node_option, call_change
from agent.commands.container.common import (
    add_container_command,
    add_dns_options,
    add_nic_options,
    select_container,
    select_dns,
    select_nic,
)
from agent.commands.guest_options import (
    add_metadata_options,
    add_number_option,
    add_pool_option,
    read_password,
    read_ssh_keys,
    select_metadata,
)
from agent.commands.parsers import Subcommands
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.guests.container import model, operations
from agent.guests.networking import DEFAULT_BRIDGE

NIC_VALUES = ("bridge", "vlan", "rate", "mac", "mtu", "interface", "index")
NIC_KEYS = {"ip": "addresses", "gateway": "gateways"}
# Handlers of released versions may be called with only the options that those had.
CREATE_DEFAULTS: dict[str, Any] = {
    "nic": [],
    "volume": [],
    "ssh_key": [],
    "password_file": None,
    "start": False,
    "swap": "0",
    "cpu_weight": None,
    "no_default_nic": False,
    "any_node": False,
    "number": None,
    "pool": None,
} | dict.fromkeys(("tags", "description", "start_order", "start_delay", "protected"))


def add_parsers(actions: Subcommands) -> None:
    """Add `create`, `clone`, `template`, `delete` and `remove`."""
    _add_create(actions)
    parser = add_container_command(
        actions,
        "clone",
        "clone a container",
        "Create a container with the disk contents and limits of another one, and its own NICs.",
        "clone web web2",
    )
    parser.add_argument("new", metavar="NEW", help="name of the clone")
    parser.add_argument(
        "--linked", action="store_true", help="share unchanged data instead of copying it"
    )
    parser.add_argument(
        "--storage", metavar="STORAGE", help="storage for its disks; default: those of the source"
    )
    parser.add_argument("--description", metavar="TEXT", help="default: that of the source")
    add_nic_options(parser, "that of the source container")
    add_number_option(parser)
    add_pool_option(parser)
    add_no_wait_option(parser)
    set_handler(parser, clone_container, report="Cloned container {name} to {new}.")

    parser = add_container_command(
        actions,
        "template",
        "convert a container to a template for clones",
        "Make a stopped container a template, which can be cloned but not started.",
        "template web",
    )
    parser.add_argument("--undo", action="store_true", help="make it an ordinary container again")
    set_handler(parser, convert_container, report="Converted container {name}.")

    summaries = {
        "delete": "delete a container, its disks and its snapshots",
        "remove": "the same as delete",
    }
    for name, summary in summaries.items():
        parser = add_container_command(
            actions,
            name,
            summary,
            "Delete a container with its disks and all of its snapshots. This cannot be undone. "
            "Backups are kept.",
            f"{name} web",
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
    parser.add_argument(
        "--template", required=True, metavar="TEMPLATE", help="such as debian/13/amd64"
    )
    parser.add_argument(
        "--memory", default="512M", metavar="SIZE", help="RAM limit; default: %(default)s"
    )
    parser.add_argument(
        "--cpu-weight", type=int, metavar="WEIGHT", help="share of contended CPUs; normally 100"
    )
    parser.add_argument("--swap", default="0", metavar="SIZE", help="swap limit; default: none")
    parser.add_argument(
        "--cores",
        default="1",
        metavar="NUMBER",
        help="CPU time quota, such as 0.5, or all; default: %(default)s",
    )
    parser.add_argument(
        "--disk", default="4G", metavar="SIZE", help="disk size; default: %(default)s"
    )
    parser.add_argument(
        "--storage", metavar="STORAGE", help="storage for the root disk; default: the node's own"
    )
    parser.add_argument("--start-at-boot", action="store_true", help="start it when the node boots")
    parser.add_argument("--start", action="store_true", help="start it now")
    parser.add_argument(
        "--volume",
        action="append",
        default=[],
        metavar="PATH:SIZE[:STORAGE]",
        help="a further disk, which is mounted at PATH; can be repeated",
    )
    parser.add_argument(
        "--ssh-key",
        action="append",
        default=[],
        metavar="KEY",
        help="root's SSH public key, or a file of keys; can be repeated",
    )
    parser.add_argument(
        "--password-file", metavar="FILE", help="file with root's password; - is standard input"
    )
    parser.add_argument(
        "--nic",
        action="append",
        default=[],
        metavar="KEY=VALUE,...",
        help="a further NIC; the keys are index and the network options below; can be repeated",
    )
    parser.add_argument("--no-default-nic", action="store_true", help="add only the NICs of --nic")
    add_dns_options(parser)
    add_nic_options(parser, DEFAULT_BRIDGE)
    add_metadata_options(parser)
    add_number_option(parser)
    add_pool_option(parser)
    add_node_option(parser)
    parser.add_argument(
        "--any-node",
        action="store_true",
        help="choose the member with the most free memory, even for a local storage",
    )
    add_no_wait_option(parser)
    # A private key may be given by mistake.
    parser.set_defaults(takes_secret=True)
    set_handler(parser, create_container, report="Created container {name}.")


def create_container(options: argparse.Namespace) -> int:
    """Create a container from a template."""
    options = argparse.Namespace(**CREATE_DEFAULTS | vars(options))
    values: dict[str, Any] = {
        "nics": [_parse_nic(text) for text in options.nic],
        "volumes": [_parse_volume(text) for text in options.volume],
        "ssh_keys": read_ssh_keys(options.ssh_key),
        "password": read_password(options.password_file) if options.password_file else "",
    }
    request = model.CreateRequest(
        **select_container(options),
        **select_nic(options),
        **select_metadata(options),
        **select_dns(options),
        **values,
        swap=options.swap,
        cpu_weight=options.cpu_weight,
        no_default_nic=options.no_default_nic,
        template=options.template,
        memory=options.memory,
        cores=options.cores,
        disk=options.disk,
        storage=options.storage,
        start_at_boot=options.start_at_boot,
        start=options.start,
        any_node=options.any_node,
        number=options.number,
        pool=options.pool,
    )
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
    request = model.CloneRequest(
        **select_container(options),
        **select_nic(options),
        new=options.new,
        linked=options.linked,
        description=getattr(options, "description", None),
        storage=getattr(options, "storage", None),
        number=getattr(options, "number", None),
        pool=getattr(options, "pool", None),
    )
    return call_change(options, operations.create_clone, request)


def convert_container(options: argparse.Namespace) -> int:
    """Convert a container to a template, or back."""
    request = model.TemplateRequest(**select_container(options), undo=options.undo)
    return call_change(options, operations.convert_to_template, request)


def delete_container(options: argparse.Namespace) -> int:
    """Delete a container with its disk and snapshots."""
    request = model.ContainerRequest(**select_container(options))
    return call_change(options, operations.remove_container, request)
