"""`slipway cluster`: the cluster's status, membership, addresses and quorum device."""

from __future__ import annotations

import argparse
import json
import sys

from agent.cluster import operations
from agent.cluster.status import format_cluster_state
from agent.commands.calls import call_change, call_operation
from agent.commands.input_files import (
    read_pem_file,
)
from agent.commands.parsers import (
    INTERNAL,
    Subcommands,
    add_command_group,
    add_dry_run_option,
    add_json_option,
)
from agent.commands.placement import add_balance_commands
from agent.core.cli_help import add_command
from agent.core.cli_terminal import set_handler
from agent.core.operation import ChangeRequest, Request
from agent.lifecycle.membership import operations as membership
from agent.ownership.report import format_definitions_report

# Exit statuses of `cluster status`.
QUORATE, NOT_QUORATE = 0, 3
_RESTART_NOTICE = (
    "Corosync and Pacemaker are restarted on all nodes, so the command fails while Pacemaker runs "
    "resources. Other guests keep running."
)


def add_parser(commands: Subcommands) -> None:
    """Add `cluster` to the command line."""
    actions = add_command_group(
        commands,
        "cluster",
        "show and manage the cluster",
        "Show the cluster's status, and manage its nodes, addresses and quorum device.",
        "slipway cluster status",
    )
    parser = add_command(
        actions,
        "status",
        "show nodes, quorum, fencing and HA",
        "Show the nodes, quorum, how many nodes may fail now, fencing, and why HA is off if it "
        "is. Exit status: 0 with quorum, 3 without.",
        "slipway cluster status",
    )
    add_json_option(parser)
    set_handler(parser, show_status)

    add_balance_commands(actions)
    _add_membership(actions)
    parser = add_command(
        actions,
        "renew-authority",
        "replace the cluster's certificate authority (CA)",
        "Create a new CA whose private key is on this node. Every node gets a new certificate "
        "within minutes; old certificates and join tokens are then no longer trusted. Use this if "
        "no node has the CA's key any more, or if a node that had it was compromised.",
        "slipway cluster renew-authority",
    )
    set_handler(parser, renew_ca)

    parser = add_command(
        actions,
        "processor",
        "show the CPU model that all nodes support",
        "Show the best CPU model that all online nodes support, as an option for virt-install. A "
        "VM with this model can be live-migrated to any of them.",
        "slipway cluster processor",
    )
    set_handler(parser, show_common_cpu_model)

    _add_address(actions)
    _add_links(actions)
    _add_qdevice(actions)
    parser = add_command(
        actions,
        "share-time",
        INTERNAL,
        "Verify this node's clock, then serve it to the other nodes. slipway-clock.service runs "
        "this command.",
        "slipway cluster share-time",
    )
    set_handler(parser, serve_ntp_to_members)


def _add_membership(actions: Subcommands) -> None:
    parser = add_command(
        actions,
        "create",
        "create a cluster with this node",
        "Make this standalone node the first node of a new cluster. Its guests keep running. "
        "Other nodes join with a token from `slipway token create`.",
        "slipway cluster create lab --ha",
    )
    parser.add_argument("name", metavar="NAME", help="name of the cluster")
    parser.add_argument("--ha", action="store_true", help="enable fencing, which failover needs")
    set_handler(parser, create_cluster, report="Created cluster {name}.")

    parser = add_command(
        actions,
        "remove",
        "remove another node from the cluster",
        "Remove a node, online or offline, revoke its certificate, and rotate the keys that it "
        "had. The cluster must have quorum.",
        "slipway cluster remove node3",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    parser.add_argument(
        "--off",
        action="store_true",
        help="confirm that the node is powered off, so it need not be fenced",
    )
    parser.add_argument(
        "--accept-data-loss",
        action="store_true",
        help="remove an offline node although Ceph or a mirror may need its copy of the data",
    )
    set_handler(
        parser,
        remove_member,
        question="Remove {node} from the cluster and revoke its certificate?",
        report="Removed {node} from the cluster.",
    )

    parser = add_command(
        actions,
        "forget",
        "confirm that a removed node was erased",
        "Resolve the alert about the secrets that a removed or replaced node knows. Run this after "
        "you have erased its former system disk, or have rotated everything that the alert lists.",
        "slipway cluster forget node3",
    )
    parser.add_argument("node", metavar="NODE", help="name of the removed node")
    set_handler(
        parser,
        forget_removed_node,
        question="Is the former system disk of {node} erased, or are its secrets rotated?",
        report="The secrets of {node} are no longer reported.",
    )

    parser = add_command(
        actions,
        "leave",
        "leave the cluster and become a standalone node",
        "Remove this node from its cluster. It keeps its guests, and they keep running; "
        "HA-managed guests are removed from HA first. The command fails if the cluster would lose "
        "quorum or a guest would lose its only replica. After an interruption, run it again.",
        "slipway cluster leave --dry-run",
    )
    parser.add_argument(
        "--dry-run", "--explain", action="store_true", help="only show what would happen"
    )
    set_handler(
        parser,
        leave_cluster,
        question="Leave the cluster and delete this node's cluster configuration?",
    )


def _add_address(actions: Subcommands) -> None:
    verbs = add_command_group(
        actions,
        "address",
        "manage the cluster's virtual IP address",
        "Manage the virtual IP address, which fails over between the nodes.",
        "slipway cluster address show",
    )
    parser = add_command(
        verbs,
        "show",
        "show the virtual IP address",
        "Show the virtual IP address and the node that has it now.",
        "slipway cluster address show",
    )
    add_json_option(parser)
    set_handler(parser, show_virtual_ip)

    parser = add_command(
        verbs,
        "set",
        "set or change the virtual IP address",
        "Set the virtual IP address. Pacemaker assigns it to one node, and moves it to another if "
        "that node fails. Fencing must be enabled.",
        "slipway cluster address set 192.0.2.9/24",
    )
    parser.add_argument("address", metavar="ADDRESS/PREFIX", help="such as 192.0.2.9/24")
    add_dry_run_option(parser)
    set_handler(parser, set_virtual_ip, report="Set the virtual IP address to {address}.")

    parser = add_command(
        verbs,
        "remove",
        "remove the virtual IP address",
        "Remove the virtual IP address. The nodes keep their own addresses.",
        "slipway cluster address remove",
    )
    add_dry_run_option(parser)
    set_handler(parser, remove_virtual_ip, report="Removed the virtual IP address.")


def _add_links(actions: Subcommands) -> None:
    example = "slipway cluster links set node2 192.0.2.22 198.51.100.22"
    verbs = add_command_group(
        actions,
        "links",
        "change a node's Corosync addresses",
        "Manage the nodes' IP addresses on the Corosync links.",
        example,
    )
    parser = add_command(
        verbs,
        "set",
        "change a node's Corosync addresses",
        "Change the IP addresses at which the cluster reaches a node. Add the new addresses to "
        "the node first, and remove the old ones afterwards. " + _RESTART_NOTICE,
        example,
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    parser.add_argument(
        "addresses", metavar="ADDRESS", nargs="+", help="one IP address per link, in link order"
    )
    add_dry_run_option(parser)
    set_handler(parser, set_link_addresses, report="Changed the Corosync addresses of {node}.")
    parser = add_command(
        verbs,
        "move",
        "give a node another address in a link's network",
        "Add the new address to the node, move the cluster's link to it, and remove the old one. "
        "If the command is interrupted, repeat it. " + _RESTART_NOTICE,
        "slipway cluster links move node2 192.0.2.12 192.0.2.22",
    )
    parser.add_argument("node", metavar="NODE", help="name of the node")
    parser.add_argument("old", metavar="OLD", help="its IP address on the link")
    parser.add_argument("new", metavar="NEW", help="a free IP address in the same network")
    add_dry_run_option(parser)
    question = "Restart the cluster's services, and end all connections to {old}?"
    set_handler(parser, move_link, question=question, report="Moved {node} to {new}.")


def _add_qdevice(actions: Subcommands) -> None:
    example = "slipway cluster qdevice add 192.0.2.5 < qdevice.pem"
    verbs = add_command_group(
        actions,
        "qdevice",
        "add or remove a quorum device",
        "Manage the quorum device, an external server whose vote breaks a tie between the nodes.",
        example,
    )
    parser = add_command(
        verbs,
        "add",
        "add a quorum device",
        "Use corosync-qnetd on a server outside the cluster as a quorum device. The certificates "
        "for this cluster and their key are read from standard input; the manual in "
        "/usr/share/doc/slipway explains how to create them. " + _RESTART_NOTICE,
        example,
    )
    parser.add_argument("host", metavar="HOST", help="IP address or hostname of the server")
    parser.add_argument(
        "--algorithm",
        choices=("ffsplit", "lms"),
        default="ffsplit",
        help="ffsplit votes for one of two equal halves; lms also for the last remaining node; "
        "default: %(default)s",
    )
    set_handler(parser, add_qdevice, report="Added the quorum device {host}.")

    parser = add_command(
        verbs,
        "remove",
        "remove the quorum device",
        "Remove the quorum device. " + _RESTART_NOTICE,
        "slipway cluster qdevice remove",
    )
    set_handler(parser, remove_qdevice, report="Removed the quorum device.")


def create_cluster(options: argparse.Namespace) -> int:
    """Create the cluster, or resume an interrupted creation."""
    request = operations.CreateClusterRequest(name=options.name, ha=options.ha)
    call_operation(options, operations.create_cluster, request)
    return _print(options)


def leave_cluster(options: argparse.Namespace) -> int:
    """Leave the cluster, or resume an interrupted departure."""
    call_operation(options, membership.leave_cluster, ChangeRequest(dry_run=options.dry_run))
    return 0


def renew_ca(_options: argparse.Namespace) -> int:
    """Replace the cluster's CA."""
    call_operation(_options, operations.renew_authority, Request())
    print("the CA was replaced; the nodes get new certificates within minutes")
    return 0


def set_link_addresses(options: argparse.Namespace) -> int:
    """Change a member's addresses, and show the cluster."""
    request = membership.LinksRequest(
        node=options.node, addresses=options.addresses, dry_run=options.explain
    )
    call_change(options, membership.set_links, request)
    return 0 if options.explain else _print(options)


def move_link(options: argparse.Namespace) -> int:
    """Replace a member's address on a link."""
    request = membership.LinkMoveRequest(
        node=options.node, old=options.old, new=options.new, dry_run=options.explain
    )
    return call_change(options, membership.move_link, request)


def add_qdevice(options: argparse.Namespace) -> int:
    """Add the quorum device, and show the cluster."""
    request = operations.QdeviceRequest(
        host=options.host, algorithm=options.algorithm, certificates=read_pem_file("-")
    )
    call_operation(options, operations.add_qdevice, request)
    return _print(options)


def remove_qdevice(_options: argparse.Namespace) -> int:
    """Remove the quorum device, and show the cluster."""
    call_operation(_options, operations.remove_qdevice, Request())
    return _print(_options)


def show_virtual_ip(options: argparse.Namespace) -> int:
    """Print the virtual IP address and the node that has it."""
    found = call_operation(options, operations.read_address, Request())
    if options.json:
        print(json.dumps(found.model_dump()))
    elif found.address:
        print(f"{found.address}  {found.node or 'not active on any node'}")
    else:
        print("no virtual IP address is set")
    return 0


def set_virtual_ip(options: argparse.Namespace) -> int:
    """Set the virtual IP address."""
    request = operations.VirtualIpRequest(address=options.address, dry_run=options.explain)
    return call_change(options, operations.set_address, request)


def remove_virtual_ip(options: argparse.Namespace) -> int:
    """Remove the virtual IP address."""
    return call_change(options, operations.remove_address, ChangeRequest(dry_run=options.explain))


def show_common_cpu_model(_options: argparse.Namespace) -> int:
    """Print the common CPU model, and warn about VMs that use their host's model."""
    found = call_operation(_options, membership.read_common_cpu, Request())
    print(f"--cpu {found.option}")
    if names := ", ".join(found.host_cpu_vms):
        print(f"VMs with their host's CPU model, unsafe to migrate: {names}", file=sys.stderr)
    return 0


def show_status(options: argparse.Namespace) -> int:
    """Print the state of the cluster. Returns the exit status."""
    state = call_operation(options, membership.read_cluster_status, Request())
    print(state.model_dump_json(indent=2) if options.json else _format_status(state))
    return QUORATE if state.quorum.quorate else NOT_QUORATE


def remove_member(options: argparse.Namespace) -> int:
    """Remove a node, and show the cluster."""
    request = membership.RemoveMemberRequest(
        node=options.node,
        off=options.off,
        accept_data_loss=getattr(options, "accept_data_loss", False),
    )
    call_operation(options, membership.remove_member, request)
    return _print(options)


def forget_removed_node(options: argparse.Namespace) -> int:
    """Confirm that a removed node was erased."""
    request = membership.ForgetRequest(node=options.node)
    call_operation(options, membership.forget_removed_node, request)
    return 0


def _print(options: argparse.Namespace) -> int:
    """Print the cluster's status after a change."""
    print(_format_status(call_operation(options, membership.read_cluster_status, Request())))
    return 0


def _format_status(state: membership.ClusterStatus) -> str:
    known = (
        f"the former system disk of {x.node} still has {x.what}: {x.todo}"
        for x in state.known_secrets
    )
    return "\n".join((format_cluster_state(state, format_definitions_report(state.guests)), *known))


def serve_ntp_to_members(_options: argparse.Namespace) -> int:
    """Make this node a time source for the other members."""
    call_operation(_options, operations.share_time, Request())
    return 0
