"""Guest networks: a VLAN or a NAT network, which is a Linux bridge of its name on each node."""
