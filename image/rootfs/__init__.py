"""The root file systems: the node, the live system, their layers and the container template."""
