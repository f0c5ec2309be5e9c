"""`slipway guest`: the guests of this node, and their definitions in a cluster."""

from __future__ import annotations

import argparse
import json
import logging
import os
import sys
from collections.abc import Sequence
from pathlib import Path

from agent.cluster.names import own_name
from agent.cluster.pacemaker.cib import Cib
from agent.commands.parsers import INTERNAL, Subcommands, add_command_group, add_json_option
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.commands import Command, add_explain, execute
from agent.core.errors import Retry, SlipwayError
from agent.guest_model.vm import Vm
from agent.guests import look, power, recovery, shutdown
from agent.guests.backup import schedule
from agent.guests.containers import look as containers
from agent.guests.definitions.model import ShownKind
from agent.guests.definitions.running import record_stop
from agent.guests.definitions.start import give, may_start
from agent.guests.definitions.sync import sync
from agent.guests.ha import handover
from agent.guests.maintenance import work as maintenance
from agent.guests.migration.firmware import send_firmware
from agent.guests.model import Guest, Owned
from agent.guests.replication import refresh as replication
from agent.node import hypervisor
from agent.node.guest_lock import lock_guest
from agent.upgrade import wake as upgrade

_KINDS: dict[str, ShownKind] = {"vm": "machine", "machine": "machine", "container": "container"}

log = logging.getLogger(__name__)


def add_parser(commands: Subcommands) -> None:
    """Add `guest` to the command line."""
    actions = add_command_group(
        commands,
        "guest",
        "list, start and stop VMs and containers",
        "List, start and stop guests, which are VMs and containers.",
        "slipway guest start web",
    )
    parser = add_command(
        actions,
        "list",
        "list the guests of this node",
        "List the guests of this node with their state. With --cluster, list the guests of all "
        "nodes with the node that owns each, but without their state.",
        "slipway guest list --cluster",
    )
    parser.add_argument("--cluster", action="store_true", help="list the guests of all nodes")
    add_json_option(parser)
    set_handler(parser, show)

    _add_power(actions)
    parser = add_command(
        actions,
        "sync",
        INTERNAL,
        "Send the changed definitions of this node's guests to all nodes, and request those that "
        "are outdated here.",
        "slipway guest sync",
    )
    set_handler(parser, run_sync)
    parser = add_command(
        actions,
        "shut-down",
        INTERNAL,
        "Shut down all guests of this node, as it does when it shuts down. The timeout is "
        "shutdown_seconds in /etc/slipway/node.toml.",
        "slipway guest shut-down",
    )
    set_handler(parser, run_shut_down)
    parser = add_command(
        actions,
        "resume",
        INTERNAL,
        "Start the guests that were running when the node shut down.",
        "slipway guest resume",
    )
    set_handler(parser, run_resume)
    _add_ownership(actions)
    _add_handover(actions)


def _add_power(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "start",
        "start a guest",
        "Start a guest of this node, or an HA-managed guest on any node.",
        "slipway guest start web",
        "slipway guest start vm web",
    )
    _add_guest_argument(parser)
    add_explain(parser)
    parser.set_defaults(action="start", force=False)
    # Pacemaker starts and stops guests asynchronously, and a VM may ignore a shutdown request.
    set_handler(parser, run_power, report="Requested the start of guest {name}.")

    parser = add_command(
        actions,
        "stop",
        "shut down a guest",
        "Shut down a guest of this node, or an HA-managed guest on any node.",
        "slipway guest stop web",
        "slipway guest stop --force container mail",
    )
    _add_guest_argument(parser)
    add_explain(parser)
    parser.add_argument("--force", action="store_true", help="power it off immediately")
    parser.set_defaults(action="stop")
    set_handler(
        parser,
        run_power,
        report=lambda options: (
            "Powered off guest {name}."
            if options.force
            else "Requested the shutdown of guest {name}."
        ),
    )


def _add_guest_argument(parser: argparse.ArgumentParser) -> None:
    # The optional word is the second one: if it were the first, argparse would reject an option
    # between the two.
    first = parser.add_argument(
        "kind",
        metavar="[KIND] NAME",
        help="name of the guest, optionally after its kind: vm (or machine) or container",
    )
    vars(first)["completer"] = lambda **_: list(_KINDS)
    parser.add_argument("name", nargs="?", action=_GuestName, help=argparse.SUPPRESS)


class _GuestName(argparse.Action):
    """Turn `[KIND] NAME` into the options `kind`, which may be None, and `name`."""

    def __call__(
        self,
        parser: argparse.ArgumentParser,
        namespace: argparse.Namespace,
        values: object,
        option_string: str | None = None,
    ) -> None:
        first = namespace.kind
        if values is None and " " in first:
            # sudo matches the joined arguments, and would take the name "vm web" for two words.
            parser.error("a name that contains spaces must follow its kind: vm or container")
        if values is not None and first not in _KINDS:
            parser.error(f"invalid kind: {first!r} (choose from {', '.join(_KINDS)})")
        namespace.kind, namespace.name = (
            (None, first) if values is None else (_KINDS[first], values)
        )


def _add_ownership(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "may-start",
        INTERNAL,
        "Check whether a guest may start on this node. It may if this node owns it, or if "
        "Pacemaker starts it from a current definition, which makes this node the owner. Exit "
        "status: 0 if it may start, otherwise 1.",
        "slipway guest may-start vm web",
    )
    parser.add_argument("kind", choices=("vm", "container"), help="kind of the guest")
    parser.add_argument("name", metavar="NAME", help="name of the guest")
    parser.add_argument(
        "--from",
        dest="source",
        type=Path,
        metavar="FILE",
        help="the configuration that a container starts from",
    )
    set_handler(parser, run_may_start)

    parser = add_command(
        actions,
        "give",
        INTERNAL,
        "Transfer the ownership of a guest from this node to another. Only the owner writes the "
        "guest's definition.",
        "slipway guest give vm web node2",
    )
    parser.add_argument("kind", choices=("vm", "container"), help="kind of the guest")
    parser.add_argument("name", metavar="NAME", help="name of the guest")
    parser.add_argument("node", metavar="NODE", help="the new owner")
    set_handler(parser, run_give, report="Transferred guest {name} to {node}.")


def _add_handover(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "record-stop",
        INTERNAL,
        "Record the disks, UEFI variables and TPM state of an HA-managed VM that has just "
        "stopped. libvirt's hook runs this, with the VM's XML on standard input.",
        "slipway guest record-stop",
    )
    set_handler(parser, run_record_stop)

    parser = add_command(
        actions,
        "publish",
        INTERNAL,
        "Send the current disks, UEFI variables and TPM state of an HA-managed VM to the other "
        "nodes. The resource agent runs this after a stop or a migration.",
        "slipway guest publish vm-web",
    )
    parser.add_argument("resource", metavar="RESOURCE", help="name of the Pacemaker resource")
    set_handler(parser, run_publish)

    parser = add_command(
        actions,
        "send-firmware",
        INTERNAL,
        "Copy the UEFI variables and TPM state of a stopped VM to another node. `slipway migrate` "
        "runs this.",
        "slipway guest send-firmware web node2",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    parser.add_argument("node", metavar="NODE", help="the destination node")
    set_handler(parser, run_send_firmware)


def show(options: argparse.Namespace) -> int:
    """Print the guests of this node or of the cluster."""
    rows: Sequence[Guest | Owned] = look.owners() if options.cluster else look.guests()
    if options.json:
        print(json.dumps({"guests": [row.model_dump(mode="json") for row in rows]}, indent=2))
        return 0
    for row in rows:
        tail = row.node if isinstance(row, Owned) else f"{row.state:8} {' '.join(row.addresses)}"
        print(f"{row.kind:10} {row.name:24} {tail}".rstrip())
    return 0


def run_power(options: argparse.Namespace) -> int:
    """Start or stop a guest. Raises SlipwayError."""
    # Members of the group libvirt may start and stop VMs, but only root can take a lock. A forced
    # stop is for emergencies, and is like a crash, which every operation must survive.
    skip = options.explain or options.force or os.geteuid() != 0
    with lock_guest(options.name, f"guest {options.action}", skip=skip):
        execute(_plan_power(options), explain=options.explain)
    return 0


def _plan_power(options: argparse.Namespace) -> Sequence[Command]:
    kind = options.kind or _find_kind(options.name, options.action)
    resource = power.resource_of(kind, options.name)
    # An HA-managed guest may be on any node.
    here = () if resource else _list_local_names(kind)
    return power.plan(options.action, kind, options.name, resource, here, force=options.force)


def _list_local_names(kind: ShownKind) -> Sequence[str]:
    if kind == "container":
        return containers.names()
    return [each.name for each in hypervisor.machines()]


def _find_kind(name: str, action: str) -> ShownKind:
    """Return the kind of a local or HA-managed guest. Raises SlipwayError unless it is unique."""
    kinds = [
        kind
        for kind in set(_KINDS.values())
        if name in _list_local_names(kind) or power.resource_of(kind, name)
    ]
    if not kinds:
        raise SlipwayError(
            f"guest {name} is neither on this node nor HA-managed",
            hint="Run the command on the guest's node. To find it, run: slipway guest list "
            "--cluster",
        )
    if len(kinds) > 1:
        raise SlipwayError(
            f"both a VM and a container are named {name}",
            hint=f"Add the kind: slipway guest {action} vm|container {name}",
        )
    return kinds[0]


def run_sync(_options: argparse.Namespace) -> int:
    """Synchronize definitions, then apply the cluster's records to this node.

    A transient error is only logged, because the service runs again soon.
    """
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    try:
        sync()
    except Retry as error:
        log.info("%s", error.message)
        return 0
    replication.refresh()
    records = Cib().texts()
    schedule.refresh(records)
    recovery.refresh(records)
    maintenance.wake(own_name(), records)
    upgrade.wake(own_name(), records)
    return 0


def run_shut_down(_options: argparse.Namespace) -> int:
    """Shut down all guests, because the node is shutting down."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    shutdown.shut_down(shutdown.limit())
    return 0


def run_resume(_options: argparse.Namespace) -> int:
    """Start the guests that were running before the node shut down."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    shutdown.resume()
    return 0


def run_may_start(options: argparse.Namespace) -> int:
    """Raise SlipwayError with the reason if the guest may not start on this node."""
    may_start(options.kind, options.name, options.source)
    return 0


def run_record_stop(_options: argparse.Namespace) -> int:
    """Record the VM whose XML is on standard input."""
    record_stop(Vm(sys.stdin.read()), own_name())
    return 0


def run_publish(options: argparse.Namespace) -> int:
    """Send what an HA-managed VM has changed."""
    handover.publish(options.resource)
    return 0


def run_send_firmware(options: argparse.Namespace) -> int:
    """Copy a stopped VM's firmware state to another member."""
    send_firmware(options.name, options.node)
    return 0


def run_give(options: argparse.Namespace) -> int:
    """Transfer the ownership of a guest to another node."""
    with lock_guest(options.name, "guest give"):
        give(options.kind, options.name, options.node)
    return 0
