"""`slipway storage`: add, list and remove additional storage for guests."""

from __future__ import annotations

import argparse
import json
from dataclasses import asdict
from pathlib import Path
from typing import get_origin

from pydantic import SecretStr, ValidationError

from agent.commands import drbd
from agent.commands.calls import add_no_wait_option, add_node_option, call_change, call_operation
from agent.commands.input_files import (
    read_password_file,
)
from agent.commands.output import (
    add_show_command,
    print_entry,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.request_options import add_request_options, read_request
from agent.core.cli_help import add_command
from agent.core.cli_options import ListOption, split_commas
from agent.core.cli_table import format_table
from agent.core.cli_terminal import set_handler
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.operation import Request
from agent.core.sizes import parse_size
from agent.storage import probe
from agent.storage.management import operations
from agent.storage.model import (
    EXISTING_KINDS,
    KINDS,
    Storage,
    list_storage_fields,
    needs_secret,
    parse_storage,
)

# The arguments of the example for each kind of storage.
_EXAMPLES = {
    "directory": "bulk --path /srv/bulk",
    "zfs": "tank --dataset tank/guests",
    "lvm": "san --volume-group san",
    "lvm-thin": "fast --volume-group data --thin-pool guests",
    "nfs": "nas --server nas.example.org --export /srv/guests",
    "smb": "nas --server nas.example.org --share guests --username slipway --secret-file -",
    "iscsi": "san --portal 192.0.2.5 --target iqn.2026-01.org.example:guests",
    "rbd": "ceph --monitor 192.0.2.5 --monitor 192.0.2.6 --pool guests --secret-file ceph.key",
    "cephfs": "files --monitor 192.0.2.5 --username slipway --secret-file ceph.key",
    "gluster": "shared --server 192.0.2.5 --server 192.0.2.6 --volume guests",
    "shared-lvm": "san --volume-group san --wwid 36001405a1b2c3d4e5f60718293a4b5c6 --portal "
    "192.0.2.5 --portal 198.51.100.5 --target iqn.2026-01.org.example:guests",
    "zfs-iscsi": "tank --server 192.0.2.5 --host-key 'ssh-ed25519 AAAAC3Nz' --dataset tank/guests "
    "--target iqn.2026-01.org.example:tank --secret-file -",
}


def add_parser(commands: Subcommands) -> None:
    """Add `storage` to the command line."""
    example = f"slipway storage create nfs {_EXAMPLES['nfs']}"
    actions = add_command_group(
        commands,
        "storage",
        "manage storage for guests",
        "Manage the additional storage for guests and backups.",
        example,
    )
    parser = add_command(
        actions,
        "create",
        "add a storage",
        "Connect this node to an existing storage, and add the storage to all members, or to those "
        "in --nodes. Without --nodes, the kinds lvm and lvm-thin are added only to this node.",
        example,
    )
    kinds = parser.add_subparsers(required=True, metavar="KIND", dest="kind")
    for kind in EXISTING_KINDS:
        _add_kind(kinds, kind)
    drbd.add_creation(kinds)

    parser = add_command(
        actions,
        "list",
        "list the storages of this node",
        "List the storages of this node and their state. The JSON output includes their sizes.",
        "slipway storage list",
    )
    add_json_option(parser)
    add_node_option(parser)
    set_handler(parser, show_storages)
    add_node_option(add_show_command(actions, "a storage", show_storage, "nas"))

    parser = add_command(
        actions,
        "set",
        "change the nodes, password or LUNs of a storage",
        "Change which members use a storage, or its password or key, or give a shared-lvm storage "
        "further LUNs or portals. To change its location, remove the storage and add it again.",
        "slipway storage set nas --nodes node1,node2",
    )
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    parser.add_argument(
        "--nodes",
        action=ListOption,
        metavar="NODE,...",
        help="limit the storage to these members; '' means all",
    )
    parser.add_argument(
        "--secret-file",
        type=Path,
        help='file with the new password or key; "-" reads standard input',
    )
    add_request_options(parser, operations.SetStorageRequest)
    add_dry_run_option(parser)
    set_handler(parser, change_storage, report="Changed storage {name}.")
    _add_grow(actions)

    parser = add_command(
        actions,
        "delete",
        "disconnect a storage, and keep its data",
        "Disconnect a storage from this node, from some members or from all, and delete its "
        "settings and stored password there. The data on the storage is kept.",
        "slipway storage delete nas --all-nodes",
    )
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    scope = parser.add_mutually_exclusive_group()
    scope.add_argument(
        "--nodes",
        action=ListOption,
        metavar="NODE,...",
        help="remove it from these members; default: this node",
    )
    scope.add_argument("--all-nodes", action="store_true", help="remove it from all members")
    add_node_option(parser)
    add_dry_run_option(parser)
    set_handler(
        parser,
        remove_storage,
        question="Disconnect storage {name} and delete its settings? Its data is kept.",
        report="Removed storage {name}; its data was kept.",
    )

    parser = add_command(
        actions,
        "wait",
        INTERNAL,
        "Connect every storage as soon as its server is reachable.",
        "slipway storage wait --once",
    )
    parser.add_argument(
        "--once", action="store_true", help="try once, and skip unreachable storages"
    )
    set_handler(parser, wait_for_storages)


def _add_grow(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "grow",
        "give a storage more space",
        "Grow a storage onto disks that were enlarged, free space in its volume group, or new "
        "disks. Its guests keep running. A storage cannot shrink again.",
        "slipway storage grow local --disk /dev/sdc",
    )
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    add_request_options(parser, operations.GrowRequest)
    parser.add_argument("--size", help="what a thin pool gains, such as +50G; default: all")
    add_node_option(parser)
    add_dry_run_option(parser)
    add_no_wait_option(parser)
    set_handler(
        parser,
        grow_storage,
        question="Grow storage {name}? It cannot shrink again.",
    )


def _add_kind(kinds: Subcommands, kind: str) -> None:
    """Add `storage create KIND`. The model gives the help and the options."""
    summary = (KINDS[kind].__doc__ or "").partition(".")[0]
    summary = summary[:1].lower() + summary[1:]
    example = f"slipway storage create {kind} {_EXAMPLES[kind]}"
    parser = add_command(kinds, kind, summary, f"Add {summary}.", example)
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    for name, field in list_storage_fields(kind).items():
        several = get_origin(field.annotation) is tuple
        word = name.removesuffix("s") if several else name
        words = [str(field.description)]
        words += ["separate them by commas, or repeat the option"] if several else []
        words += [f"default: {field.default}"] if field.default and not field.is_required() else []
        parser.add_argument(
            f"--{word.replace('_', '-')}",
            dest=name,
            help="; ".join(words),
            required=field.is_required(),
            action=ListOption if several else "store",
            type=split_commas if several else str,
        )
    if KINDS[kind].SECRET:
        parser.add_argument(
            "--secret-file",
            type=Path,
            help='file with the password or key; "-" reads standard input',
        )
    if kind in probe.WRITE_HINTS:
        parser.add_argument(
            "--no-disks",
            action="store_true",
            help="accept a share that can hold only backups or ISO images",
        )
    parser.add_argument(
        "--nodes",
        action=ListOption,
        metavar="NODE,...",
        help="limit the storage to these members; default: the member in --node, or else all",
    )
    add_node_option(parser)
    add_dry_run_option(parser)
    parser.set_defaults(secret_file=None, no_disks=False)
    set_handler(parser, add_storage, report="Added storage {name}.")


def add_storage(options: argparse.Namespace) -> int:
    """Register and connect a storage."""
    storage = parse_storage_options(options)
    request = operations.AddStorageRequest(
        name=options.name,
        storage=storage,
        secret=SecretStr(_read_secret(storage, options.secret_file)),
        nodes=_parse_nodes(options.target_node if options.nodes is None else options.nodes),
        disks=not options.no_disks,
        dry_run=options.explain,
    )
    return call_change(options, operations.register_storage, request)


def _parse_nodes(text: str | None) -> tuple[str, ...]:
    return () if text is None else tuple(sorted(set(split_commas(text))))


def parse_storage_options(options: argparse.Namespace) -> Storage:
    """Return the storage that the command line describes. Raises SlipwayError."""
    given = {name: getattr(options, name) for name in list_storage_fields(options.kind)}
    values = {name: value for name, value in given.items() if value is not None}
    try:
        return parse_storage({"kind": options.kind, **values})
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        option = str(first["loc"][1]).replace("_", "-") if len(first["loc"]) > 1 else ""
        problem = "is required" if first["input"] is None else f"cannot be {first['input']!r}"
        raise SlipwayError(
            f"--{option} {problem}",
            where=f"storage {options.name}",
            code=ErrorCode.INVALID,
        ) from error


def _read_secret(storage: Storage, path: Path | None) -> str:
    return _read_secret_file(path) if path and needs_secret(storage) else ""


def _read_secret_file(path: Path) -> str:
    secret = read_password_file(path)
    if not secret or not secret.isprintable():
        message = "the secret must be one line that is not empty, without invisible characters"
        raise SlipwayError(message, where=str(path), code=ErrorCode.INVALID)
    return secret


def show_storages(options: argparse.Namespace) -> int:
    """Print libvirt's pools and the registered storages."""
    if options.json:
        found = call_operation(options, operations.list_storages, Request())
        print(json.dumps(asdict(found), indent=2))
        return 0
    states = call_operation(options, operations.list_storage_states, Request())
    rows = ((x.name, x.kind, "in use" if x.in_use else "not in use", x.where) for x in states)
    print(format_table(("NAME", "KIND", "STATE", "WHERE"), rows))
    return 0


def show_storage(options: argparse.Namespace) -> int:
    """Print a storage with its size."""
    found = call_operation(options, operations.list_storages, Request())
    return print_entry(options, "storage", {each.name: each for each in found.storages})


def change_storage(options: argparse.Namespace) -> int:
    """Change the nodes or the secret of a storage. Raises SlipwayError."""
    if (
        options.nodes is None
        and options.secret_file is None
        and not (options.wwid or options.portal)
    ):
        raise SlipwayError(
            "give --nodes, --secret-file, --wwid or --portal", code=ErrorCode.INVALID
        )
    request = read_request(
        operations.SetStorageRequest,
        options,
        nodes=None if options.nodes is None else _parse_nodes(options.nodes or None),
        secret=options.secret_file and _read_secret_file(options.secret_file),
    )
    return call_change(options, operations.change_storage, request)


def grow_storage(options: argparse.Namespace) -> int:
    """Give a storage more space."""
    size = parse_size(options.size.removeprefix("+"), 1) if options.size else 0
    request = read_request(operations.GrowRequest, options, size_bytes=size)
    return call_change(options, operations.grow_storage, request)


def remove_storage(options: argparse.Namespace) -> int:
    """Disconnect and unregister a storage. Its data is kept."""
    request = operations.RemoveStorageRequest(
        name=options.name,
        nodes=_parse_nodes(options.nodes),
        all_nodes=options.all_nodes,
        dry_run=options.explain,
    )
    return call_change(options, operations.unregister_storage, request)


def wait_for_storages(options: argparse.Namespace) -> int:
    """Connect every storage as soon as its server is reachable."""
    call_operation(options, operations.connect_storages, operations.WaitRequest(once=options.once))
    return 0
