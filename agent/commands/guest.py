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
from agent.core.commands import Command, add_explain, execute
from agent.core.errors import Retry
from agent.guest_model.vm import Vm
from agent.guests import look, power, recovery, shutdown
from agent.guests.backup import schedule
from agent.guests.containers import look as containers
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

log = logging.getLogger(__name__)


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `guest` to the command line."""
    parser = commands.add_parser("guest", help="virtual machines and containers alike")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    _add_list(actions)
    _add_power(actions)
    actions.add_parser(
        "sync",
        description="Give all members the definitions of this node's guests that changed, and ask "
        "for those that are not current here.",
    ).set_defaults(function=run_sync)
    actions.add_parser(
        "shut-down",
        description="Shut all guests of this node down, as the node does that itself, within "
        "shutdown_seconds of /etc/slipway/node.toml.",
    ).set_defaults(function=run_shut_down)
    actions.add_parser(
        "resume", description="Start what ran when the node was shut down."
    ).set_defaults(function=run_resume)
    starting = actions.add_parser(
        "may-start",
        description="Whether a guest may start on this node: it belongs to it, or Pacemaker starts "
        "it from a current copy, and then it belongs to it. Exit status: 0 when it may, 1 and the "
        "reason when not.",
    )
    starting.add_argument("kind", choices=("vm", "container"))
    starting.add_argument("name", metavar="NAME")
    starting.add_argument(
        "--from",
        dest="source",
        type=Path,
        metavar="FILE",
        help="the configuration that a container starts from",
    )
    starting.set_defaults(function=run_may_start)
    giving = actions.add_parser(
        "give",
        description="Give a guest of this node to another member, which alone writes its "
        "definition then.",
    )
    giving.add_argument("kind", choices=("vm", "container"))
    giving.add_argument("name", metavar="NAME")
    giving.add_argument("node", metavar="NODE")
    giving.set_defaults(function=run_give)
    _add_handover(actions)


def _add_handover(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    actions.add_parser(
        "record-stop",
        description="Record the disks, UEFI variables and TPM state of an HA-managed VM that has "
        "just stopped. libvirt's hook runs this, with the VM's XML on standard input.",
    ).set_defaults(function=run_record_stop)
    publishing = actions.add_parser(
        "publish",
        description="Send the current disks, UEFI variables and TPM state of an HA-managed VM to "
        "the other members. The resource agent runs this after a stop or a migration.",
    )
    publishing.add_argument("resource", metavar="RESOURCE", help="for example vm-web")
    publishing.set_defaults(function=run_publish)
    sending = actions.add_parser(
        "send-firmware",
        description="Copy the UEFI variables and TPM state of a stopped VM to another member. "
        "`slipway migrate` runs this.",
    )
    sending.add_argument("name", metavar="NAME")
    sending.add_argument("node", metavar="NODE")
    sending.set_defaults(function=run_send_firmware)


def _add_list(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = actions.add_parser(
        "list",
        help="show the guests of this node",
        description="Show the guests of this node. With --cluster those of all members, and to "
        "which member each belongs; what they do, only their own member knows.",
    )
    parser.add_argument("--cluster", action="store_true", help="of all members")
    parser.add_argument("--json", action="store_true", help="print an object")
    parser.set_defaults(function=show)


def _add_power(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    for action, words in (("start", "start a guest"), ("stop", "shut a guest down")):
        parser = actions.add_parser(
            action,
            help=words,
            description=f"{words.capitalize()}: on this node, or wherever it is when it is under "
            "HA.",
        )
        parser.add_argument("kind", choices=("machine", "container"))
        parser.add_argument("name", metavar="NAME")
        add_explain(parser)
        parser.set_defaults(function=run_power, action=action, force=False)
        if action == "stop":
            parser.add_argument("--force", action="store_true", help="take the power away")


def show(options: argparse.Namespace) -> int:
    """Print guests. Returns the exit status."""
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
    resource = power.resource_of(options.kind, options.name)
    # Who is under HA may be anywhere.
    here: Sequence[str] = ()
    if not resource and options.kind == "machine":
        here = [each.name for each in hypervisor.machines()]
    elif not resource:
        here = containers.names()
    return power.plan(
        options.action, options.kind, options.name, resource, here, force=options.force
    )


def run_sync(_options: argparse.Namespace) -> int:
    """Do what is needed. What passes by itself is no failure: the service runs again soon."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    try:
        sync()
    except Retry as error:
        log.info("%s", error.message)
        return 0
    replication.refresh()
    texts = Cib().texts()
    schedule.refresh(texts)
    recovery.refresh(texts)
    maintenance.wake(own_name(), texts)
    upgrade.wake(own_name(), texts)
    return 0


def run_shut_down(_options: argparse.Namespace) -> int:
    """The node is going down."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    shutdown.shut_down(shutdown.limit())
    return 0


def run_resume(_options: argparse.Namespace) -> int:
    """The node has started."""
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
    shutdown.resume()
    return 0


def run_may_start(options: argparse.Namespace) -> int:
    """Raises SlipwayError with the reason when the guest may not."""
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
    """Give a guest away."""
    with lock_guest(options.name, "guest give"):
        give(options.kind, options.name, options.node)
    return 0
