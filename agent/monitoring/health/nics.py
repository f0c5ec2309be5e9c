"""Link state of the NICs in bridges and bonds. Unused NICs are ignored."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from agent.monitoring.health.model import HealthReport, Uplink
from agent.node.nics import has_link
from agent.node.ovs import query as ovs
from agent.node.ovs.model import DATAPATH

ROOT = Path("/")
# The partner address of a bond whose switch does not use LACP.
NO_LACP_PARTNER = "00:00:00:00:00:00"
# The bit of an LACP port's state that says that it sends traffic.
DISTRIBUTING = 0x20


def read_uplinks(_before: HealthReport, _now: float, root: Path = ROOT) -> tuple[Uplink, ...]:
    """Return every bridge and bond that has a physical NIC as a port."""
    ports: dict[Path, list[Path]] = {}
    for nic in sorted((root / "sys/class/net").iterdir()):
        # Only physical NICs have a device link.
        if (nic / "device").exists() and (nic / "master").exists():
            ports.setdefault((nic / "master").resolve(), []).append(nic)
    for datapath in [master for master in ports if master.name == DATAPATH]:
        owners = _find_ovs_owners()
        for nic in ports.pop(datapath):
            ports.setdefault(datapath.with_name(owners.get(nic.name, DATAPATH)), []).append(nic)
    return tuple(_read_uplink(master, nics) for master, nics in ports.items())


def _find_ovs_owners() -> dict[str, str]:
    """Return the bond or else the bridge of each interface in Open vSwitch."""
    return {
        interface: name if len(port.interfaces) > 1 else port.bridge
        for name, port in ovs.read_state().ports.items()
        for interface in port.interfaces
    }


def _read_uplink(master: Path, nics: Sequence[Path]) -> Uplink:
    # With ARP monitoring, a bond also takes a port down that has a carrier.
    up = [
        x for x in nics if has_link(x) and _read_attribute(x / "bonding_slave/mii_status") != "down"
    ]
    lacp = _read_attribute(master / "bonding/mode").startswith("802.3ad")
    return Uplink(
        name=master.name,
        up=tuple(nic.name for nic in up),
        down=tuple(nic.name for nic in nics if nic not in up),
        unaggregated=tuple(nic.name for nic in up if lacp and not _is_aggregated(nic, master)),
    )


def _is_aggregated(nic: Path, bond: Path) -> bool:
    port = nic / "bonding_slave"
    state = _read_attribute(port / "ad_actor_oper_port_state")
    return (
        _read_attribute(port / "ad_aggregator_id")
        == _read_attribute(bond / "bonding/ad_aggregator")
        and _read_attribute(bond / "bonding/ad_partner_mac") != NO_LACP_PARTNER
        and (not state.isdecimal() or bool(int(state) & DISTRIBUTING))
    )


def _read_attribute(path: Path) -> str:
    """Return "" for an attribute that this kind of link does not have."""
    try:
        return path.read_text().strip()
    except OSError:
        return ""
