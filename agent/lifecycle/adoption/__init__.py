"""Turns an installed Debian into a node, and leaves its uplink and boot loader alone."""
