"""Tests of the firewall, for an emulated node and for one in namespaces."""

from __future__ import annotations

from tests.lab.host import Host


def test_the_firewall_of_a_guest(host: Host, other: list[str]) -> None:
    """The guest may have one address, and not take another."""
    host.run("ip", "address", "add", "10.22.0.1/24", "dev", "vmbr0")
    other.append("filtered")
    own = "xpath1.set=./filterref/parameter/@name,xpath1.value=IP"
    address = "xpath2.set=./filterref/parameter/@value,xpath2.value=10.22.0.2"
    network = f"bridge=vmbr0,filterref.filter=clean-traffic,{own},{address}"
    host.guests.create("filtered", "size=0.25", network=network)
    set_address(host, "filtered", "10.22.0.2")
    assert reaches(host, "10.22.0.2")
    set_address(host, "filtered", "10.22.0.3")
    assert not reaches(host, "10.22.0.3")
    host.run("ip", "address", "del", "10.22.0.1/24", "dev", "vmbr0")


# Like Debian's own file, it begins by flushing everything.
NODE_RULES = """flush ruleset
table inet own {
    chain input {
        type filter hook input priority 0;
        ip protocol icmp ip saddr 10.24.0.2 drop
    }
}
"""


def test_the_firewall_of_the_node(host: Host, other: list[str]) -> None:
    """What the node drops does not come; the tables of libvirt and LXC stay."""
    host.run("ip", "address", "add", "10.24.0.1/24", "dev", "vmbr0")
    other.append("outside")
    host.guests.create("outside", "size=0.25")
    set_address(host, "outside", "10.24.0.2")
    assert reaches(host, "10.24.0.2")
    # Nothing would create this table of libvirt again.
    host.run("nft", "add table ip libvirt_probe; add table ip outdated")
    spared = {table for table in list_tables(host) if belongs_to_the_stack(host, *table)}
    host.run("cp", "/etc/nftables.conf", "/root/nftables.conf")
    host.ssh.run(["tee", "/etc/nftables.conf"], input=NODE_RULES)
    host.run("systemctl", "enable", "--now", "nftables")
    host.run("systemctl", "restart", "nftables")
    host.run("systemctl", "reload", "nftables")
    try:
        assert not reaches(host, "10.24.0.2")
        assert host.run("nft", "list", "table", "inet", "own").count("drop") == 1
        assert list_tables(host) == {*spared, ("inet", "own")}
    finally:
        host.run("cp", "/root/nftables.conf", "/etc/nftables.conf")
        host.run("systemctl", "disable", "nftables")
        host.run("nft", "destroy table inet own; destroy table ip libvirt_probe")
        host.run("ip", "address", "del", "10.24.0.1/24", "dev", "vmbr0")


def list_tables(host: Host) -> set[tuple[str, ...]]:
    """Return the family and name of each table."""
    return {tuple(line.split()[1:]) for line in host.run("nft", "list", "tables").splitlines()}


def belongs_to_the_stack(host: Host, family: str, name: str) -> bool:
    """libvirt also keeps chains in the tables of iptables and ebtables."""
    if name.startswith(("slipway_", "libvirt_", "lxc")):
        return True
    return "chain libvirt" in host.run("nft", "list", "table", family, name).lower()


def set_address(host: Host, guest: str, address: str) -> None:
    word = f"{address}::::{guest}:eth0:none"
    host.guests.run(guest, f"ipconfig -c none {word} >/dev/null")


def reaches(host: Host, address: str) -> bool:
    ping = ["ping", "-c", "3", "-W", "2", address]
    return host.ssh.run(ping, check=False).status == 0
