"""Default settings for the draft, derived from the server's inventory. Pure."""

from __future__ import annotations

from agent.network.node.planning.hardware import DhcpLease
from agent.network.node.planning.nic_selection import (
    assign_nic_names,
    list_default_candidates,
    pick_nic_by_link_state,
)
from installer.inventory.model import Disk, Inventory
from installer.plan.disk_checks import find_unusable_reason
from installer.plan.disk_selection import disk_sort_key
from installer.plan.storage.layout import stable_disk_path
from installer.session.draft import Document

# A reserved domain that nobody can register (RFC 8375). RFC 9476's .alt would never resolve.
DEFAULT_DOMAIN = "home.arpa"


def make_default_draft(inventory: Inventory) -> Document:
    """Return the draft that a session starts with."""
    name = f"node1.{_domain(inventory)}"
    return {
        "global": {
            "country": "us",
            "fqdn": name,
            "keyboard": "en-us",
            "mailto": f"root@{name}",
            "timezone": "UTC",
        },
        "network": make_default_network(inventory),
        "disk-setup": _disks(inventory),
    }


def make_default_network(inventory: Inventory) -> Document:
    """Return a static [network] table, filled in from the first DHCP lease if there is one."""
    every = assign_nic_names(inventory.interfaces, None)
    nics = list_default_candidates(every, inventory.leases)
    excluded = {nic.hardware.name for nic in every if nic.is_usb and nic not in nics}
    leases = [each for each in inventory.leases if each.interface not in excluded]
    if leases:
        return network_table_from_lease(max(leases, key=lambda each: bool(each.gateway)))
    chosen = {"interface": pick_nic_by_link_state(nics).hardware.name} if nics else {}
    return {"source": "from-answer", "cidr": [], "gateway": [], "dns": [], **chosen}


def network_table_from_lease(lease: DhcpLease) -> Document:
    """Convert a DHCP lease to a static [network] table."""
    table: Document = {
        "source": "from-answer",
        "cidr": [lease.address],
        "gateway": [lease.gateway] if lease.gateway else [],
        "dns": list(lease.dns),
    }
    interface = lease.interface
    if lease.bond_ports:
        interface = "bond0"
        bond = {"name": interface, "mode": lease.bond_mode, "interfaces": list(lease.bond_ports)}
        table["bonds"] = [bond]
    if lease.vlan:
        table["vlans"] = [{"name": f"vlan{lease.vlan}", "id": lease.vlan, "interface": interface}]
        interface = f"vlan{lease.vlan}"
    return table | {"interface": interface}


def usable_disks(inventory: Inventory) -> list[Disk]:
    """Return the disks that a node can be installed on, sorted by name."""
    disks = inventory.disks
    return sorted(
        (x for x in disks if not find_unusable_reason(x, machine=disks)), key=disk_sort_key
    )


def _disks(inventory: Inventory) -> Document:
    local = (disk for disk in usable_disks(inventory) if disk.attachment == "local")
    empty = [disk for disk in local if not (disk.contents or disk.holders)]
    # Only an empty internal disk is preselected.
    chosen = {"disk-list": [stable_disk_path(empty[0])]} if empty else {}
    return {"filesystem": "ext4", **chosen}


def _domain(inventory: Inventory) -> str:
    words = (lease.domain.split() for lease in inventory.leases)
    return next((domains[0] for domains in words if domains), DEFAULT_DOMAIN)
