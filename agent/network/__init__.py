"""The guests' VLAN and NAT networks, and the firewall of nodes and guests."""
