"""Changes that restart the daemons of one server after the other: the network, and the keys.

Each can be interrupted, and is finished by repeating it.
"""

from __future__ import annotations

from collections.abc import Callable, Collection
from ipaddress import ip_network

from pydantic import IPvAnyAddress, IPvAnyNetwork, SecretStr

from agent.configuration import change_section
from agent.core.caller import Role
from agent.core.errors import ErrorCode, SlipwayError, TransientError
from agent.core.operation import Request, Secret, operation
from agent.core.progress import report_note
from agent.core.wait import poll_until
from agent.runtime.dispatch import router
from agent.storage.ceph import (
    admission,
    availability,
    client,
    file_system,
    keys,
    osds,
    pools,
    query,
    sync,
)
from agent.storage.ceph.coordination import update_ceph_record, update_settings
from agent.storage.ceph.daemons import Kind, stop_daemon
from agent.storage.ceph.member_operations import explain_unsafe_osd_stop
from agent.storage.ceph.model import FILE_STORAGE, STATUS_HINT, Members, Osd, is_own_storage
from agent.storage.ceph.osd_operations import wait_until_up
from agent.storage.entries import StorageEntries, make_entry
from agent.storage.management.section import SECTION as STORAGES
from agent.storage.reachability import check_peers_answer

SETTLE_SECONDS = 1800.0
POLL_SECONDS = 2.0


class AddressRequest(Request):
    """A network in which the member needs an address, and the addresses that it must reach."""

    network: IPvAnyNetwork
    peers: tuple[IPvAnyAddress, ...] = ()


class RestartRequest(Request):
    """Without `new_keys`, only the OSDs that still have another address restart."""

    new_keys: bool = False


class KeyringRequest(Request):
    """The monitors' next keyring."""

    keyring: Secret


def wait_for(what: str, explain: Callable[[], str]) -> None:
    """Wait until there is no more reason to. Ceph may be unavailable meanwhile."""

    def look() -> str:
        try:
            return explain()
        except TransientError as error:
            return error.message

    if reason := poll_until(lambda reason: not reason, look, SETTLE_SECONDS, POLL_SECONDS):
        raise TransientError(f"waited in vain for {what}: {reason}", hint=STATUS_HINT)


def explain_unsettled_monitors() -> str:
    """Return why the monitors in quorum are not those that the members want, or ""."""
    members, found = query.read_members(), availability.read_status().monitors
    wanted = members.require_cluster().monitors
    asked = members.settings.monitors
    servers = {name for name, node in members.nodes.items() if node.is_server}
    placed = servers.intersection(asked) <= wanted.keys() and len(wanted) <= len(asked or wanted)
    moved = all(wanted.get(name, x.address) == x.address for name, x in members.nodes.items())
    actual = {each.name: each.in_quorum and each.address for each in found}
    return "" if placed and moved and actual == wanted else "not all monitors are in quorum"


def check_all_are_ready(members: Members) -> None:
    """Raise SlipwayError unless every member is online, and has published its address."""
    if absent := sorted(members.links.keys() - members.online):
        raise SlipwayError(f"{absent[0]} is offline", code=ErrorCode.CONFLICT)
    if silent := sorted(members.links.keys() - members.nodes.keys()):
        hint = "See: slipway problems"
        raise SlipwayError(f"{silent[0]} is not ready", hint=hint, code=ErrorCode.CONFLICT)


@operation("ceph.member.address", role=Role.ADMINISTRATOR, changes=False)
def find_address(request: AddressRequest) -> str:
    """Return this member's address in a network."""
    check_peers_answer(map(str, request.peers))
    return query.find_own_address(query.read_members(), str(request.network))


@operation("ceph.member.has-open-images", role=Role.ADMINISTRATOR, changes=False)
def has_open_images(_request: Request) -> bool:
    """Return whether a guest on this member uses a disk in Ceph."""
    return admission.has_open_images()


@operation("ceph.member.sync", role=Role.ADMINISTRATOR, changes=True)
def synchronize_member(_request: Request) -> None:
    """Apply the cluster's records now."""
    sync.synchronize()


@operation("ceph.server.next-key", role=Role.ADMINISTRATOR, changes=True)
def store_next_key(request: KeyringRequest) -> None:
    """Keep the monitors' next key until the cluster's record announces it."""
    keys.save_next_key(
        query.read_members().require_cluster().fsid, request.keyring.get_secret_value()
    )


@operation("ceph.server.restart", role=Role.ADMINISTRATOR, changes=True)
def restart_daemons(request: RestartRequest) -> None:
    """Restart this server's manager, metadata server and running OSDs, one at a time."""
    members = query.read_members()
    own, address = members.own, members.nodes[members.own].address
    others: list[tuple[Kind, str]] = []
    if own in members.require_cluster().monitors:
        others.append(("mgr", own))
        others += [("mds", file_system.name_server(own))] if members.settings.cephfs else []
    with client.connect() as ceph:
        disks = [each for each in query.read_osds(ceph) if each.node == own]
        for osd in (each for each in disks if request.new_keys and not each.is_up):
            keys.replace_key(ceph, osd.name)
    for osd in (x for x in disks if x.is_up and (request.new_keys or x.address != address)):
        _restart_osd(osd, new_key=request.new_keys)
    with sync.lock_node(), client.connect() as ceph:
        for kind, name in others:
            stop_daemon(kind, name)
            if request.new_keys:
                keys.replace_key(ceph, f"{kind}.{name}")
    # This fetches their keys, and starts them.
    sync.synchronize()


def _restart_osd(osd: Osd, *, new_key: bool) -> None:
    def explain() -> str:
        with client.connect() as ceph:
            return explain_unsafe_osd_stop(ceph, [osd])

    wait_for(f"the data to be available without {osd.name}", explain)
    report_note(f"restarting {osd.name}")
    with sync.lock_node(), client.connect() as ceph:
        # After an interruption, the next run of the reconciler starts it.
        stop_daemon("osd", str(osd.id))
        ceph.ask("osd down", ids=[str(osd.id)])
        if new_key:
            keys.replace_key(ceph, osd.name)
        osds.start_osd(ceph, osd.uuid, osd)
    wait_until_up(osd)


def _synchronize(nodes: list[str]) -> None:
    for node in nodes:
        router.call(synchronize_member, Request(), node)


def check_network(members: Members, network: str) -> dict[str, str]:
    """Return each member's new address. Raises SlipwayError unless Ceph can move there."""
    check_all_are_ready(members)
    unfinished = members.settings.network
    if unfinished not in ("", network):
        hint = f"Finish it: slipway ceph set --network {unfinished}"
        raise SlipwayError("another move is unfinished", hint=hint, code=ErrorCode.CONFLICT)
    if members.require_cluster().external:
        message = "Ceph cannot move while its third monitor is outside the cluster"
        raise SlipwayError(message, code=ErrorCode.CONFLICT)
    if (ip_network(network).version == 6) != (":" in members.nodes[members.own].address):
        raise SlipwayError("Ceph cannot change its IP version", code=ErrorCode.INVALID)
    if not unfinished and (reason := explain_unsettled_monitors()):
        raise SlipwayError(reason, hint=STATUS_HINT, code=ErrorCode.CONFLICT)
    request = AddressRequest(network=network)
    found = {node: router.call(find_address, request, node) for node in sorted(members.links)}
    for node in found:
        router.call(find_address, AddressRequest(network=network, peers=(*found.values(),)), node)
    return found


def move_network(members: Members, network: str) -> None:
    """Move one member after the other. All accept both addresses of each meanwhile."""
    nodes, moved = sorted(members.links), members.settings.moved
    update_settings(network=network)
    # The first round publishes the new addresses, and the second opens the firewalls to them.
    _synchronize(nodes * 2)
    for node in nodes:
        report_note(f"moving {node}")
        moved = update_settings(moved=tuple(sorted({*moved, node}))).moved
        _synchronize([node])
        wait_for("the monitors", explain_unsettled_monitors)
        _synchronize(nodes)
        if members.nodes[node].is_server:
            router.call(restart_daemons, RestartRequest(), node)
    update_ceph_record(lambda _: {"network": network})
    update_settings(network="", moved=())


def check_guests_are_stopped(members: Members) -> None:
    """Raise SlipwayError if a guest has a disk in Ceph open. It could not log in again."""
    for node in sorted(members.links):
        if router.call(has_open_images, Request(), node):
            message = f"guests with disks in Ceph run on {node}"
            raise SlipwayError(message, hint="Stop them first.", code=ErrorCode.CONFLICT)


def rotate_keys(members: Members) -> None:
    """Replace the keys of the monitors, the administrator and all other daemons."""
    fsid, servers = members.require_cluster().fsid, members.list_online_servers()
    for node in servers:
        report_note(f"replacing the keys of the daemons on {node}")
        router.call(restart_daemons, RestartRequest(new_keys=True), node)
    report_note("replacing the keys of the monitors and of the administrator")
    keyring = keys.format_monitor_keyring(keys.generate_key())
    # Every server has the key before any uses it, so they keep access if this one is lost.
    for node in servers:
        router.call(store_next_key, KeyringRequest(keyring=SecretStr(keyring)), node)
    with client.connect(keys.MONITOR, keys.monitor_keyring_path(fsid)) as ceph:
        _replace_other_keys(ceph, members.require_cluster().monitors)
    update_settings(key=keys.digest_keyring(keyring))

    def explain() -> str:
        _synchronize(servers)
        voting = {each.name for each in availability.read_status().monitors if each.in_quorum}
        missing = set(servers) & members.require_cluster().monitors.keys() - voting
        return f"{', '.join(sorted(missing))} is not in quorum" if missing else ""

    wait_for("the monitors", explain)


def _replace_other_keys(ceph: client.Ceph, monitors: Collection[str]) -> None:
    """The daemons of a node that had a monitor have accounts that can read all keys."""
    used = {x for node in monitors for x in (f"mgr.{node}", f"mds.{file_system.name_server(node)}")}
    for name in (each["entity"] for each in ceph.ask("auth ls")["auth_dump"]):
        if name.startswith(("mgr.", f"mds.{file_system.name_server('')}")) and name not in used:
            ceph.ask("auth rm", entity=name)
        elif name.startswith("client.bootstrap-") or name == client.ADMIN:
            keys.replace_key(ceph, name)


def rotate_guest_key() -> None:
    """Replace the key with which guests open their disks, and give it to the storages."""
    with client.connect() as ceph:
        key = keys.replace_key(ceph, pools.GUEST_ACCOUNT)

    def edit(entries: StorageEntries) -> StorageEntries:
        found = ((name, entry, entry.to_storage()) for name, entry in entries.items())
        return entries | {
            name: make_entry(storage, key).model_copy(update={"nodes": entry.nodes})
            for name, entry, storage in found
            if is_own_storage(storage) and storage != FILE_STORAGE
        }

    change_section(STORAGES, edit, summary="replace the key of Ceph's storages")
