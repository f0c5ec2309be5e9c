"""Default settings for the draft, derived from the server's inventory. Pure."""

from __future__ import annotations

from installer.inventory.model import Disk, Inventory, Lease
from installer.plan.disk_checks import is_portable, why_unusable
from installer.plan.disks import name_order
from installer.plan.network.interfaces import best_linked, candidates, name_nics
from installer.plan.storage.layout import stable_link
from installer.session.draft import Document

# A reserved domain that nobody can register (RFC 8375). RFC 9476's .alt would never resolve.
DOMAIN = "home.arpa"


def first_draft(inventory: Inventory) -> Document:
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
        "network": offered_network(inventory),
        "disk-setup": _disks(inventory),
    }


def offered_network(inventory: Inventory) -> Document:
    """Return a static [network] table, filled in from the first DHCP lease if there is one."""
    lease = next((x for x in inventory.leases if x.gateway), None) or next(
        iter(inventory.leases), None
    )
    if lease:
        return network_of(lease)
    nics = candidates(name_nics(inventory.interfaces, None))
    chosen = {"interface": best_linked(nics).hardware.name} if nics else {}
    return {"source": "from-answer", "cidr": [], "gateway": [], "dns": [], **chosen}


def network_of(lease: Lease) -> Document:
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
    return sorted((x for x in disks if not why_unusable(x, machine=disks)), key=name_order)


def _disks(inventory: Inventory) -> Document:
    usable = usable_disks(inventory)
    empty = [disk for disk in usable if not (disk.contents or disk.holders or is_portable(disk))]
    # Only an empty disk is preselected.
    chosen = {"disk-list": [stable_link(empty[0])]} if empty else {}
    return {"filesystem": "ext4", **chosen}


def _domain(inventory: Inventory) -> str:
    words = (lease.domain.split() for lease in inventory.leases)
    return next((domains[0] for domains in words if domains), DOMAIN)
