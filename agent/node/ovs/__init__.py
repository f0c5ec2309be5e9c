"""The Open vSwitch bridges, bonds and VLANs of this node. NetworkManager keeps the addresses."""
