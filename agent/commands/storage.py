"""`slipway storage`: add, list and remove additional storage for guests."""

from __future__ import annotations

import argparse
import json
import re
import sys
import time
from dataclasses import asdict
from pathlib import Path
from typing import get_origin

from pydantic import ValidationError

from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.commands import add_explain
from agent.core.errors import SlipwayError
from agent.core.values import PLAIN_NAME
from agent.guests.definitions.needs import check_unneeded
from agent.node import hypervisor
from agent.node.systemd import Systemd
from agent.storages import fill, registry, use
from agent.storages.model import KINDS, Storage, fields_of, needs_secret, parse, where
from agent.storages.mounts import is_bare

AGENT = "slipway-agent.service"
# Seconds between two connection attempts.
INTERVAL = 15.0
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
    "gluster": "shared --server 192.0.2.5 --server 192.0.2.6 --volume guests",
}


def add_parser(commands: Subcommands) -> None:
    """Add `storage` to the command line."""
    example = f"slipway storage add nfs {_EXAMPLES['nfs']}"
    actions = add_command_group(
        commands,
        "storage",
        "add and remove storage for guests",
        "Manage this node's additional storage for guests and backups.",
        example,
    )
    parser = add_command(
        actions,
        "add",
        "add a storage",
        "Register an existing storage on this node and connect to it.",
        example,
    )
    kinds = parser.add_subparsers(required=True, metavar="KIND", dest="kind")
    for kind in KINDS:
        _add_kind(kinds, kind)

    parser = add_command(
        actions,
        "list",
        "list the storages of this node",
        "List the storages of this node and their state. The JSON output includes their sizes.",
        "slipway storage list",
    )
    add_json_option(parser)
    set_handler(parser, run_list)

    parser = add_command(
        actions,
        "remove",
        "disconnect a storage, and keep its data",
        "Disconnect a storage from this node, and delete its settings and stored password. The "
        "data on the storage is kept.",
        "slipway storage remove nas",
    )
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    add_explain(parser)
    set_handler(
        parser,
        run_remove,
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
    set_handler(parser, run_wait)


def _add_kind(kinds: Subcommands, kind: str) -> None:
    """Add `storage add KIND`. The model's docstring gives the help, and its fields the options."""
    summary = (KINDS[kind].__doc__ or "").partition(".")[0]
    summary = summary[:1].lower() + summary[1:]
    example = f"slipway storage add {kind} {_EXAMPLES[kind]}"
    parser = add_command(kinds, kind, summary, f"Add {summary}.", example)
    parser.add_argument("name", metavar="NAME", help="name of the storage")
    for name, field in fields_of(kind).items():
        several = get_origin(field.annotation) is tuple
        word = name.removesuffix("s") if several else name
        words = [str(field.description)]
        words += ["repeat the option for each"] if several else []
        words += [f"default: {field.default}"] if field.default and not field.is_required() else []
        parser.add_argument(
            f"--{word.replace('_', '-')}",
            dest=name,
            help="; ".join(words),
            required=field.is_required(),
            action="append" if several else "store",
        )
    if KINDS[kind].SECRET:
        parser.add_argument(
            "--secret-file",
            type=Path,
            help='file with the password or key; "-" reads standard input',
        )
    add_explain(parser)
    parser.set_defaults(secret_file=None)
    set_handler(parser, run_add, report="Added storage {name}.")


def run_add(options: argparse.Namespace) -> int:
    """Register and connect a storage. The registration is undone if connecting fails."""
    storage = storage_of(options)
    name = options.name
    if not re.fullmatch(PLAIN_NAME, name):
        raise SlipwayError(
            "the name must begin with a letter and have at most 31 lowercase letters, digits, _ "
            "and -",
            where=f"storage {name}",
        )
    if name in registry.load() or name in hypervisor.pools():
        raise SlipwayError("a storage with this name already exists", where=f"storage {name}")
    secret = _read_secret(storage, options.secret_file)
    if options.explain:
        use.connect(name, storage, explain=True)
        return 0
    registry.save(name, storage, secret)
    try:
        use.connect(name, storage)
    except BaseException:
        use.take_back(name, storage)
        registry.forget(name)
        raise
    return 0


def storage_of(options: argparse.Namespace) -> Storage:
    """Return the storage that the command line describes. Raises SlipwayError."""
    given = {name: getattr(options, name) for name in fields_of(options.kind)}
    values = {name: value for name, value in given.items() if value is not None}
    try:
        return parse({"kind": options.kind, **values})
    except ValidationError as error:
        first = error.errors(include_url=False)[0]
        option = str(first["loc"][1]).replace("_", "-") if len(first["loc"]) > 1 else ""
        raise SlipwayError(
            f"--{option} cannot be {first['input']!r}", where=f"storage {options.name}"
        ) from error


def _read_secret(storage: Storage, path: Path | None) -> str:
    if not needs_secret(storage):
        return ""
    if path is None:
        raise SlipwayError(
            "the storage needs a password or key",
            hint="give --secret-file FILE, or --secret-file - for standard input",
        )
    text = sys.stdin.read() if str(path) == "-" else path.read_text()
    secret = text.strip("\r\n")
    if not secret or not secret.isprintable():
        raise SlipwayError("the secret must be one line", where=str(path))
    return secret


def run_list(options: argparse.Namespace) -> int:
    """Print libvirt's pools and the registered storages."""
    if options.json:
        usage = [asdict(one) for one in fill.storage_usage()]
        print(json.dumps({"storages": usage}, indent=2))
        return 0
    registered, pools = registry.load(), hypervisor.pools()
    rows = [("NAME", "KIND", "STATE", "WHERE")]
    for name in sorted({*registered, *pools}):
        storage = registered.get(name)
        used = pools.get(name) and not is_bare(name, storage)
        state = "in use" if used else "not in use"
        rows.append(
            (name, storage.kind if storage else "", state, where(storage) if storage else "")
        )
    widths = [max(len(row[column]) for row in rows) for column in range(3)]
    for row in rows:
        print(
            "  ".join(
                [*(word.ljust(width) for word, width in zip(row, widths, strict=False)), row[3]]
            ).rstrip()
        )
    return 0


def run_remove(options: argparse.Namespace) -> int:
    """Disconnect and unregister a storage. Its data is kept."""
    registered = registry.load()
    if options.name not in registered:
        raise SlipwayError(
            "no storage with this name is registered",
            where=f"storage {options.name}",
            hint=f"registered storages: {', '.join(registered) or 'none'}",
        )
    for place in use.places(options.name, registered[options.name]):
        check_unneeded(place)
    use.disconnect(options.name, registered[options.name], explain=options.explain)
    if not options.explain:
        registry.forget(options.name)
    return 0


def run_wait(options: argparse.Namespace) -> int:
    """Retry until every storage is connected, then restart the agent to refresh the status."""
    if options.once:
        use.connect_all()
        return 0
    while use.connect_all():
        time.sleep(INTERVAL)
    Systemd().restart(AGENT)
    return 0
