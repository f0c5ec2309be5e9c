"""`slipway guest`: the guests of this node, and their definitions in a cluster."""

from __future__ import annotations

import argparse
import json
import logging
import sys
from dataclasses import replace
from pathlib import Path

from agent.backup.name_problems import find_name_problems
from agent.commands.calls import call_change, call_operation
from agent.commands.guest_import import add_import_parser
from agent.commands.guest_selection import add_filter_options, has_filter, show_selected_guests
from agent.commands.output import (
    print_json,
    print_rows,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.core.caller import acting_as, current_caller
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import Request
from agent.guests import operations
from agent.guests.numbers.operations import list_guest_numbers
from agent.guests.vm import host_devices
from agent.guests.vm.disks.activation import (
    VmVolumesRequest,
    activate_vm_volumes,
    deactivate_vm_volumes,
)
from agent.ownership.keys import GuestKind
from agent.service.reconcile.operations import reconcile_node

_KINDS: dict[str, GuestKind] = {"vm": "vm", "machine": "vm", "container": "container"}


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
        "nodes with the node that owns each, but without their state. With a filter, list the "
        "guests of all nodes as `slipway vm list` does.",
        "slipway guest list --cluster",
        "slipway guest list --pool shop",
    )
    parser.add_argument("--cluster", action="store_true", help="list the guests of all nodes")
    add_json_option(parser)
    add_filter_options(parser, None, node_field="target_node")
    set_handler(parser, show_guests)
    parser = add_command(
        actions,
        "numbers",
        "list the guests' numbers (VMIDs)",
        "List the guests of all nodes with their numbers, which the REST API calls VMIDs. Guests "
        "that have no number yet are given one.",
        "slipway guest numbers",
    )
    add_json_option(parser)
    set_handler(parser, show_numbers)

    _add_power(actions)
    add_import_parser(actions)
    parser = add_command(
        actions,
        "sync",
        INTERNAL,
        "Send the changed definitions of this node's guests to all nodes, and request those that "
        "are outdated here.",
        "slipway guest sync",
    )
    set_handler(parser, sync_guests)
    description = "Print the names that stand for two guests, or in a schedule for none, as JSON."
    example = "slipway guest name-problems"
    parser = add_command(actions, "name-problems", INTERNAL, description, example)
    set_handler(parser, show_name_problems)
    parser = add_command(
        actions,
        "shut-down",
        INTERNAL,
        "Shut down all guests of this node, as it does when it shuts down. The timeout is "
        "shutdown_seconds in /etc/slipway/node.toml.",
        "slipway guest shut-down",
    )
    set_handler(parser, shut_down_guests)
    parser = add_command(
        actions,
        "resume",
        INTERNAL,
        "Start the guests that were running when the node shut down.",
        "slipway guest resume",
    )
    set_handler(parser, start_previously_running_guests)
    parser = add_command(
        actions,
        "defer-autostart",
        INTERNAL,
        "If a guest has a start order, leave the guests that start at boot to `slipway guest "
        "resume`. This runs before libvirt and LXC start.",
        "slipway guest defer-autostart",
    )
    set_handler(parser, defer_autostart)
    parser = add_command(
        actions,
        "write-seed",
        INTERNAL,
        "Write the cloud-init seed of a VM. libvirt's hook runs this before each start, with the "
        "VM's XML on standard input.",
        "slipway guest write-seed",
    )
    set_handler(parser, write_seed)
    _add_ownership(actions)
    _add_handover(actions)
    _add_activation(actions)
    _add_devices(actions)


def _add_devices(actions: Subcommands) -> None:
    for verb, handler in (("claim", claim_devices), ("release", release_devices)):
        parser = add_command(
            actions,
            f"{verb}-devices",
            INTERNAL,
            f"{verb.capitalize()} the node's devices and directories that a VM uses. libvirt's "
            "hook runs this, with the VM's XML on standard input.",
            f"slipway guest {verb}-devices",
        )
        set_handler(parser, handler)
    parser = add_command(
        actions,
        "map-devices",
        INTERNAL,
        "Write the definition of an HA-managed VM with this node's PCI addresses. Pacemaker's "
        "resource agent runs this before each start.",
        "slipway guest map-devices web",
    )
    parser.add_argument("name", metavar="NAME", help="name of the VM")
    set_handler(parser, map_devices)


def _add_activation(actions: Subcommands) -> None:
    for verb, handler in (("activate", activate_disks), ("deactivate", deactivate_disks)):
        parser = add_command(
            actions,
            f"{verb}-disks",
            INTERNAL,
            f"{verb.capitalize()} a VM's disks in shared volume groups. libvirt's hook runs this, "
            "with the VM's XML on standard input.",
            f"slipway guest {verb}-disks",
        )
        set_handler(parser, handler)


def _add_power(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "start",
        "start a guest",
        "Start a guest of any node.",
        "slipway guest start web",
        "slipway guest start vm web",
    )
    _add_guest_argument(parser)
    add_dry_run_option(parser)
    parser.set_defaults(action="start", force=False)
    # Pacemaker starts and stops guests asynchronously, and a VM may ignore a shutdown request.
    set_handler(parser, start_or_stop_guest, report="Requested the start of guest {name}.")

    parser = add_command(
        actions,
        "stop",
        "shut down a guest",
        "Shut down a guest of any node.",
        "slipway guest stop web",
        "slipway guest stop --force container mail",
    )
    _add_guest_argument(parser)
    add_dry_run_option(parser)
    parser.add_argument("--force", action="store_true", help="power it off immediately")
    parser.set_defaults(action="stop")
    set_handler(
        parser,
        start_or_stop_guest,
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
    set_handler(parser, check_start_allowed)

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
    set_handler(parser, transfer_ownership, report="Transferred guest {name} to {node}.")


def _add_handover(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "record-stop",
        INTERNAL,
        "Record the disks, UEFI variables and TPM state of an HA-managed VM that has just "
        "stopped. libvirt's hook runs this, with the VM's XML on standard input.",
        "slipway guest record-stop",
    )
    set_handler(parser, record_vm_stop)

    parser = add_command(
        actions,
        "publish",
        INTERNAL,
        "Send the current disks, UEFI variables and TPM state of an HA-managed VM to the other "
        "nodes. The resource agent runs this after a stop or a migration.",
        "slipway guest publish vm-web",
    )
    parser.add_argument("resource", metavar="RESOURCE", help="name of the Pacemaker resource")
    set_handler(parser, send_ha_vm_changes_to_members)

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
    set_handler(parser, send_uefi_and_tpm_state)

    parser = add_command(
        actions,
        "prepare-migration",
        INTERNAL,
        "Prepare the live migration of an HA-managed VM, and print the options of `virsh migrate` "
        "with those for encryption, network and bandwidth. The resource agent runs this.",
        "slipway guest prepare-migration node2 --options=--p2p",
    )
    parser.add_argument("node", metavar="NODE", help="the destination node")
    parser.add_argument("--options", default="", help="the resource's options for `virsh migrate`")
    parser.add_argument(
        "--resource", default="", help="the VM's resource, whose newer disks the destination keeps"
    )
    set_handler(parser, print_migration_options)


def show_guests(options: argparse.Namespace) -> int:
    """Print the guests of a node or of the cluster."""
    if has_filter(options):
        return show_selected_guests(options)
    result: operations.GuestList | operations.GuestOwnerList
    if options.cluster:
        result = call_operation(options, operations.list_cluster_guests, Request())
    else:
        result = call_operation(options, operations.list_local_guests, Request())
    if options.json:
        return print_json(result)
    if isinstance(result, operations.GuestOwnerList):
        owners = ((f"{x.kind:10}", f"{x.name:24}", x.node) for x in result.guests)
        return print_rows("KIND,NAME,NODE", owners, " ")
    rows = (
        (f"{x.kind:10}", f"{x.name:24}", f"{x.state:8}", " ".join(x.addresses))
        for x in result.guests
    )
    return print_rows("KIND,NAME,STATE,IP", rows, " ")


def show_numbers(options: argparse.Namespace) -> int:
    """Print the number of each guest."""
    guests = call_operation(options, list_guest_numbers, Request())
    rows = [{"number": x.number, "kind": x.kind, "name": x.name, "node": x.node} for x in guests]
    if options.json:
        print(json.dumps({"guests": rows}, indent=2))
        return 0
    cells = ((f"{x.number:<9}", f"{x.kind:10}", f"{x.name:24}", x.node) for x in guests)
    return print_rows("NUMBER,KIND,NAME,NODE", cells, " ")


def start_or_stop_guest(options: argparse.Namespace) -> int:
    """Start or stop a guest. Raises SlipwayError."""
    guest = {"name": options.name, "kind": _KINDS.get(options.kind), "dry_run": options.explain}
    if options.action == "start":
        return call_change(options, operations.start_guest, operations.StartRequest(**guest))
    request = operations.StopRequest(**guest, force=options.force)
    return call_change(options, operations.stop_guest, request)


def show_name_problems(options: argparse.Namespace) -> int:
    """Print the section of the node's report."""
    print(call_operation(options, find_name_problems, Request()).model_dump_json())
    return 0


def sync_guests(_options: argparse.Namespace) -> int:
    """Synchronize definitions, then apply the cluster's records to this node."""
    _log_to_stderr()
    call_operation(_options, reconcile_node, Request())
    return 0


def shut_down_guests(_options: argparse.Namespace) -> int:
    """Shut down all guests, because the node is shutting down."""
    _log_to_stderr()
    call_operation(_options, operations.shut_down_all_guests, Request())
    return 0


def start_previously_running_guests(_options: argparse.Namespace) -> int:
    """Start the guests that were running before the node shut down."""
    _log_to_stderr()
    call_operation(_options, operations.resume_guests, Request())
    return 0


def defer_autostart(options: argparse.Namespace) -> int:
    """Take over the start of guests at this boot, if they have a start order."""
    call_operation(options, operations.defer_guest_autostart, Request())
    return 0


def write_seed(options: argparse.Namespace) -> int:
    """Write the seed of the VM whose XML is on standard input."""
    call_operation(options, operations.write_vm_seed, operations.VmXmlRequest(xml=sys.stdin.read()))
    return 0


def claim_devices(options: argparse.Namespace) -> int:
    """Prepare the devices of the VM whose XML is on standard input."""
    request = operations.VmXmlRequest(xml=sys.stdin.read())
    call_operation(options, host_devices.claim_devices, request)
    return 0


def release_devices(options: argparse.Namespace) -> int:
    """Release the devices of the VM whose XML is on standard input."""
    request = operations.VmXmlRequest(xml=sys.stdin.read())
    call_operation(options, host_devices.release_devices, request)
    return 0


def map_devices(options: argparse.Namespace) -> int:
    """Write an HA-managed VM's definition for this node."""
    call_operation(
        options, host_devices.write_mapped_copy, host_devices.MapRequest(name=options.name)
    )
    return 0


def activate_disks(options: argparse.Namespace) -> int:
    """Activate the shared volumes of the VM whose XML is on standard input."""
    request = VmVolumesRequest(xml=sys.stdin.read())
    call_operation(options, activate_vm_volumes, request)
    return 0


def deactivate_disks(options: argparse.Namespace) -> int:
    """Deactivate the shared volumes of the VM whose XML is on standard input."""
    request = VmVolumesRequest(xml=sys.stdin.read())
    call_operation(options, deactivate_vm_volumes, request)
    return 0


def check_start_allowed(options: argparse.Namespace) -> int:
    """Raise SlipwayError with the reason if the guest may not start on this node."""
    source = options.source and options.source.absolute()
    request = operations.StartCheckRequest(kind=options.kind, name=options.name, source=source)
    # LXC's hook inherits the login of the user who starts the container, but it is not their call.
    with acting_as(replace(current_caller(), name="")):
        call_operation(options, operations.authorize_guest_start, request)
    return 0


def record_vm_stop(_options: argparse.Namespace) -> int:
    """Record the VM whose XML is on standard input."""
    request = operations.VmXmlRequest(xml=sys.stdin.read())
    call_operation(_options, operations.record_stopped_vm, request)
    return 0


def send_ha_vm_changes_to_members(options: argparse.Namespace) -> int:
    """Send what an HA-managed VM has changed."""
    request = operations.PublishRequest(resource=options.resource)
    call_operation(options, operations.publish_vm_state, request)
    return 0


def send_uefi_and_tpm_state(options: argparse.Namespace) -> int:
    """Copy a stopped VM's firmware state to another member."""
    request = operations.SendFirmwareRequest(name=options.name, node=options.node)
    call_operation(options, operations.send_vm_firmware, request)
    return 0


def print_migration_options(options: argparse.Namespace) -> int:
    """Prepare a migration for the resource agent, and print its options."""
    request = operations.MigrationOptionsRequest(
        node=options.node, options=options.options.split(), resource=options.resource
    )
    print(*call_operation(options, operations.prepare_ha_migration, request))
    return 0


def transfer_ownership(options: argparse.Namespace) -> int:
    """Transfer the ownership of a guest to another node."""
    request = operations.TransferRequest(kind=options.kind, name=options.name, node=options.node)
    call_operation(options, operations.transfer_guest, request)
    return 0


def _log_to_stderr() -> None:
    logging.basicConfig(stream=sys.stderr, level=logging.INFO, format="%(message)s")
