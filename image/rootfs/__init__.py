"""The root file systems: the node, the live system, the ZFS layer and the container template."""
