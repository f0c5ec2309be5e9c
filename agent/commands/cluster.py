"""`slipway cluster`: how the cluster is, who belongs to it."""

from __future__ import annotations

import argparse
import json
import sys

from agent.cluster import address, leave, local, members, qdevice, readdress, remove, status
from agent.cluster.clock import peers
from agent.cluster.create import NewCluster, create
from agent.cluster.join import joined, pending
from agent.cluster.lock import add_lock
from agent.cluster.names import check_node_name, own_name
from agent.cluster.network import links
from agent.cluster.pacemaker import configuration, fencing
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.trust import renewal
from agent.cluster.trust.folder import Folder
from agent.cluster.trust.records import Records
from agent.core.commands import add_explain, execute
from agent.core.errors import SlipwayError
from agent.guests import leave as guests
from agent.guests.definitions import look, report
from agent.guests.definitions.model import copy_of
from agent.guests.migration import processor
from agent.node import config
from agent.node.systemd import Systemd

# Exit status of `status`: the cluster may act, or it may not.
QUORATE, NOT_QUORATE = 0, 3


def add_parser(commands: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    """Add `cluster` to the command line."""
    parser = commands.add_parser("cluster", help="the cluster that this node belongs to")
    actions = parser.add_subparsers(required=True, metavar="ACTION")
    shown = actions.add_parser(
        "status",
        help="show members, quorum, fencing and HA",
        description="Show members, quorum, how many nodes may fail now, fencing, and why HA is "
        "off if it is. Exit status: 0 with quorum, 3 without.",
    )
    shown.add_argument("--json", action="store_true", help="print the status object")
    shown.set_defaults(function=show)
    removing = actions.add_parser(
        "remove",
        help="remove a member",
        description="Remove a member, online or dead, revoke its certificate and renew the keys "
        "that it knew. Needs quorum.",
    )
    removing.add_argument("node", metavar="NODE", help="name of the member")
    removing.add_argument(
        "--off", action="store_true", help="you have seen that it is off, so nobody has to fence it"
    )
    removing.set_defaults(function=remove_member)
    creating = actions.add_parser(
        "create",
        help="begin a cluster with this node",
        description="Make this node, which belongs to no cluster, the first member of one. Its "
        "guests go on. Others join with a token: slipway token create.",
    )
    creating.add_argument("name", metavar="NAME", help="of the cluster")
    creating.add_argument("--ha", action="store_true", help="with fencing from the start")
    creating.set_defaults(function=create_cluster)
    going = actions.add_parser(
        "leave",
        help="have this node leave its cluster, and live on alone",
        description="Have this node leave its cluster. Its guests stay and go on; those under HA "
        "are handed back to it first. Refused where the others would lose quorum or a replica. "
        "After an interruption the same command goes on.",
    )
    going.add_argument("--dry-run", action="store_true", help="only show what would happen")
    going.set_defaults(function=leave_cluster)
    actions.add_parser(
        "renew-authority",
        help="have a new authority for certificates",
        description="Make a new authority, whose key this member has. Every member takes a new "
        "certificate within minutes, and those of the earlier authority open nothing. For a "
        "cluster in which no member signs any more, and after one that did was taken over. Tokens "
        "for joining end.",
    ).set_defaults(function=renew_authority)
    actions.add_parser(
        "processor",
        help="show the processor that all members have",
        description="Show the best processor that all members which are online have, as the option "
        "for virt-install: a machine with it can move to any of them while it runs.",
    ).set_defaults(function=show_processor)
    _add_address(actions)
    _add_links(actions)
    _add_qdevice(actions)
    actions.add_parser(
        "refresh",
        description="Bring /etc/hosts and the firewall to the members that there are now.",
    ).set_defaults(function=refresh)
    actions.add_parser(
        "share-time",
        description="Verify this node's clock, then serve it to the other members. "
        "slipway-clock.service runs this command.",
    ).set_defaults(function=share_time)


def _add_address(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = actions.add_parser("address", help="an address that one of the members always has")
    verbs = parser.add_subparsers(required=True, metavar="VERB")
    shown = verbs.add_parser("show", help="show it, and which member has it")
    shown.add_argument("--json", action="store_true", help="print an object")
    shown.set_defaults(function=show_address)
    setting = verbs.add_parser(
        "set",
        help="give the cluster an address, or another one",
        description="Have Pacemaker give an address to one of the members, and to another when "
        "that one dies. Needs fencing.",
    )
    setting.add_argument("address", metavar="ADDRESS/PREFIX", help="such as 192.0.2.9/24")
    removing = verbs.add_parser("remove", help="take it away")
    for verb, function in ((setting, set_address), (removing, remove_address)):
        add_explain(verb)
        verb.set_defaults(function=function)


def _add_links(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = actions.add_parser("links", help="the members' addresses on the cluster's links")
    verbs = parser.add_subparsers(required=True, metavar="VERB")
    setting = verbs.add_parser(
        "set",
        help="give a member other addresses",
        description="Have the cluster reach a member at other addresses. Give the node the new "
        "ones first, beside the earlier ones, which can go afterwards. Corosync and Pacemaker are "
        "restarted on all members; guests outside of Pacemaker keep running. Refused while "
        "resources run under Pacemaker.",
    )
    setting.add_argument("node", metavar="NODE", help="name of the member")
    setting.add_argument(
        "addresses", metavar="ADDRESS", nargs="+", help="on each link, in their order"
    )
    add_explain(setting)
    setting.set_defaults(function=set_links)


def _add_qdevice(actions: argparse._SubParsersAction[argparse.ArgumentParser]) -> None:
    parser = actions.add_parser("qdevice", help="a server that votes where members are split")
    verbs = parser.add_subparsers(required=True, metavar="VERB")
    adding = verbs.add_parser(
        "add",
        help="give the cluster a quorum device",
        description="Have corosync-qnetd on a machine that is no member vote. Its certificates for "
        "this cluster, and their key, are read from standard input; docs/cluster.md says how the "
        "server makes them. Corosync and Pacemaker are restarted on all members; guests outside of "
        "Pacemaker keep running. Refused while resources run under Pacemaker.",
    )
    adding.add_argument("host", metavar="HOST", help="address or name of the server")
    adding.add_argument(
        "--algorithm",
        choices=("ffsplit", "lms"),
        default="ffsplit",
        help="ffsplit: one of two halves gets its vote; lms: a last single node too "
        "(default: %(default)s)",
    )
    adding.set_defaults(function=add_qdevice)
    verbs.add_parser(
        "remove",
        help="take it away",
        description="Take the quorum device away. Corosync and Pacemaker are restarted as by add.",
    ).set_defaults(function=remove_qdevice)


def create_cluster(options: argparse.Namespace) -> int:
    """Create the cluster; an interrupted call goes on where it was."""
    check_node_name(options.name)
    folder = Folder()
    if pending() or (joined() and local.configured()):
        raise SlipwayError("this node belongs to a cluster already", hint="slipway cluster status")
    if joined():
        # It was removed from that one, whose certificates are of no use.
        folder.set_aside()
        folder.forget_earlier()
    settings = config.load()
    places = settings.cluster.links or (settings.management_interface,)
    own = links.resolve(places, links.own_addresses(), settings.cluster.ipv4_links)
    if options.ha:
        fencing.prepare()
    new = NewCluster(options.name, settings.name, own, ha=options.ha)
    create(new, Systemd(), say=lambda text: print(f"slipway cluster create: {text}", flush=True))
    return _print(own_name())


def leave_cluster(options: argparse.Namespace) -> int:
    """Leave, or go on where an earlier call was interrupted."""
    if local.configured():
        own, shared = own_name(), Cib()
        leave.check(own, status.read_cluster(own)[0], Records(shared.texts()))
        seen = guests.read()
        print(guests.text(seen), flush=True)
        guests.check(seen)
        if options.dry_run:
            return 0
        guests.part(seen, shared)
        leave.ask(own, shared)
    elif not joined():
        configuration.read_own()
    elif options.dry_run:
        print("this node is no member any more; what it has of its cluster would be removed")
        return 0
    guests.live_alone()
    leave.live_alone()
    print("this node belongs to no cluster now")
    return 0


def renew_authority(_options: argparse.Namespace) -> int:
    """Replace the cluster's authority."""
    own, shared = own_name(), Cib()
    state, _ = status.read_cluster(own)
    if not state.quorum.quorate:
        raise SlipwayError("the cluster has no quorum here", hint="slipway cluster status")
    with add_lock(shared, own):
        renewal.replace_authority(state.name, own, Folder(), shared)
    print("the members take their new certificates within minutes")
    return 0


def set_links(options: argparse.Namespace) -> int:
    """Change a member's addresses, and show the cluster."""
    own = own_name()
    readdress.readdress(options.node, options.addresses, own, explain=options.explain)
    return 0 if options.explain else _print(own)


def add_qdevice(options: argparse.Namespace) -> int:
    """Add the quorum device, and show the cluster."""
    own = own_name()
    qdevice.add(qdevice.Device(options.host, options.algorithm), sys.stdin.read(), own)
    return _print(own)


def remove_qdevice(_options: argparse.Namespace) -> int:
    """Remove the quorum device, and show the cluster."""
    own = own_name()
    qdevice.remove(own)
    return _print(own)


def show_address(options: argparse.Namespace) -> int:
    """Print the address and who has it. Returns the exit status."""
    found = address.read()
    node = address.holder() if found else ""
    if options.json:
        print(json.dumps({"address": str(found) if found else None, "node": node or None}))
    else:
        print(f"{found}  {node or 'at no member now'}" if found else "no address of its own")
    return 0


def set_address(options: argparse.Namespace) -> int:
    """Set the address. Raises SlipwayError with the reason when it cannot be."""
    wanted = address.parse(options.address)
    state, _ = status.read_cluster(own_name())
    address.check(wanted, state, links.own_addresses())
    execute(address.plan_set(wanted, address.read()), explain=options.explain)
    return 0


def remove_address(options: argparse.Namespace) -> int:
    """Take the address away. Raises SlipwayError when there is none."""
    execute(address.plan_remove(address.read()), explain=options.explain)
    return 0


def show_processor(_options: argparse.Namespace) -> int:
    """Print it, and the machines that have another."""
    state, _ = status.read_cluster(own_name())
    online = [member.name for member in state.members if member.state == "online"]
    offers = processor.of_members(online)
    print(f"--cpu {processor.option(processor.common(offers))}")
    texts = {key: copy_of(key).read_text() for key in look.copies()}
    if names := processor.bound(texts):
        print(f"their node's own, and unsafe to move: {', '.join(names)}", file=sys.stderr)
    return 0


def show(options: argparse.Namespace) -> int:
    """Print the state of the cluster. Returns the exit status."""
    own = own_name()
    state, guests = status.read_cluster(own)[0], report.read(own)
    if options.json:
        print(state.model_copy(update={"guests": guests}).model_dump_json(indent=2))
    else:
        print(status.text(state, report.lines(guests)))
    return QUORATE if state.quorum.quorate else NOT_QUORATE


def remove_member(options: argparse.Namespace) -> int:
    """Remove a member and show what is left."""
    own = own_name()
    state, _ = status.read_cluster(own)
    remove.remove(options.node, state, off=options.off)
    return _print(own)


def _print(own: str) -> int:
    """Show what a change has made of the cluster."""
    print(status.text(status.read_cluster(own)[0], report.lines(report.read(own))))
    return 0


def refresh(_options: argparse.Namespace) -> int:
    """Take over changes of the members."""
    members.refresh()
    return 0


def share_time(_options: argparse.Namespace) -> int:
    """Make this node a time source for the other members."""
    peers.share_time()
    return 0
