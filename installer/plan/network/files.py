"""Plan the node's network files: NetworkManager profiles, NIC names and /etc/hosts."""

from __future__ import annotations

from collections.abc import Iterator

from agent.core.template import render
from agent.network.node.planning.addressing import select_first_addresses
from agent.network.node.planning.model import NetworkPlan
from agent.network.node.planning.profiles import render_profile
from agent.node.ovs import model as ovs
from installer.plan.model import PlannedFile

NETWORK_MANAGER_DIR = "/etc/NetworkManager"


def plan_network_files(network: NetworkPlan) -> Iterator[PlannedFile]:
    name = network.fqdn.partition(".")[0]
    addresses = select_first_addresses(network.addresses)
    identity = {"fqdn": network.fqdn, "name": name}
    yield PlannedFile(path="/etc/hostname", content=render("node/etc/hostname", name=name))
    yield PlannedFile(
        path="/etc/hosts", content=render("node/etc/hosts", addresses=addresses, **identity)
    )
    # NetworkManager writes the target of this symlink and does not replace the symlink.
    yield PlannedFile(path="/etc/resolv.conf", link_target="/run/NetworkManager/resolv.conf")
    if network.dynamic:
        dispatcher = f"{NETWORK_MANAGER_DIR}/dispatcher.d/50-slipway-hosts"
        yield PlannedFile(
            path=dispatcher,
            content=render(f"node{dispatcher}", interface=network.management_interface, **identity),
            mode="0755",
        )
    for profile in network.profiles:
        yield PlannedFile(
            path=f"{NETWORK_MANAGER_DIR}/system-connections/{profile.id}.nmconnection",
            content=render_profile(profile),
            mode="0600",
        )
    if network.ovs:
        yield PlannedFile(path=str(ovs.PATH), content=ovs.format_config(network.ovs))
        yield PlannedFile(
            path=f"/etc/systemd/system/multi-user.target.wants/{ovs.UNIT}",
            link_target=f"/usr/lib/systemd/system/{ovs.UNIT}",
        )
    for pin in network.pins:
        yield PlannedFile(
            path=f"/etc/systemd/network/50-slipway-{pin.name}.link",
            content=render("node/etc/systemd/network/pinned.link", pin=pin),
        )
