"""Creates, changes and removes this node's guest networks."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from pathlib import Path

from agent.core.command_plan import Command, run_plan
from agent.core.errors import CommandFailed
from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.core.process import run
from agent.guest_model.vlan_tags import split_tag
from agent.network.guest_networks import plan
from agent.network.guest_networks.links import Link, read_links
from agent.network.guest_networks.model import GuestNetwork
from agent.storage.ceph.node_files import RULES as CEPH_RULES

LOCK = Path("/run/slipway/networks.lock")
BOOT_UNIT = "slipway-networks.service"
# The unit delays the start of guests, so it is enabled only on a node that has guest networks.
BOOT_LINK = Path("/etc/systemd/system/multi-user.target.wants", BOOT_UNIT)
DHCP_UNIT = "slipway-dhcp@{}.service"


def apply_networks(read: Callable[[], Mapping[str, GuestNetwork]], node: str) -> list[str]:
    """Give this node its networks, and return the problems. Raises CommandFailed.

    `read` is called under the lock, so that an older value cannot overwrite a newer one. This runs
    before libvirt at boot, and therefore must not query it.
    """
    with file_lock(LOCK):
        wanted = {name: network for name, network in read().items() if network.is_on(node)}
        if not wanted and not BOOT_LINK.is_symlink():
            return []
        if not BOOT_LINK.is_symlink():
            run(["systemctl", "enable", BOOT_UNIT])
        problems = [f"network {name}: {text}" for name, text in _converge(wanted)]
        if not wanted and not problems:
            run(["nft", "delete", "table", "inet", "slipway_networks"])
            run(["systemctl", "disable", BOOT_UNIT])
        return problems


def _converge(wanted: Mapping[str, GuestNetwork]) -> Iterator[tuple[str, str]]:
    """Yield each problem with the name of its network. One network's failure stops no other."""
    links = read_links()
    obstacles = {name: plan.find_obstacle(name, x, links) for name, x in wanted.items()}
    # The network of a VLAN tag is needed only where its bridge is.
    yield from ((x, text) for x, text in obstacles.items() if text and not split_tag(x, 0)[1])
    for name in sorted(plan.list_busy_bridges(links) - wanted.keys()):
        yield name, "it was removed, but its bridge stays while guests are connected to it"
    possible = {name: network for name, network in wanted.items() if not obstacles[name]}
    for name, network in possible.items() if CEPH_RULES.exists() else ():
        hiding = (each for each in network.forwards if each.purpose == "Ceph")
        yield from ((name, f"Ceph needs port {each.source}") for each in hiding)
        forwards = tuple(each for each in network.forwards if not each.purpose)
        possible[name] = network.model_copy(update={"forwards": forwards})
    # The rules come first, so that no network is ever without them.
    run_plan([Command(("nft", "--file", "-"), input=plan.render_rules(possible))])
    for path in plan.DHCP_DIR.glob("*.conf"):
        if path.stem not in possible or not possible[path.stem].nat:
            run(["systemctl", "stop", DHCP_UNIT.format(path.stem)])
            path.unlink()
    if cleanup := plan.plan_cleanup(possible, links):
        run_plan(cleanup, undo=False)
        links = read_links()
    for name, network in possible.items():
        try:
            _start_network(name, network, links)
        except CommandFailed as error:
            yield name, f"`{error.where}` failed: {' '.join(error.output.split())}"


def hides_ceph_port(networks: Mapping[str, GuestNetwork]) -> bool:
    """Return whether a stored forward has a port that Ceph uses."""
    return (
        any(x.purpose == "Ceph" for each in networks.values() for x in each.forwards)
        and CEPH_RULES.exists()
    )


def _start_network(name: str, network: GuestNetwork, links: Mapping[str, Link]) -> None:
    run_plan(plan.plan_network(name, network, links), undo=False)
    if not network.nat:
        return
    path, text = plan.DHCP_DIR / f"{name}.conf", plan.render_dhcp_configuration(name, network)
    # dnsmasq's socket is bound to the bridge, so a new bridge needs a new process.
    if name not in links or not path.exists() or path.read_text() != text:
        if path.exists():
            run(["systemctl", "stop", DHCP_UNIT.format(name)])
        write_atomically(path, text, mode=0o644)
    run(["systemctl", "start", DHCP_UNIT.format(name)])
