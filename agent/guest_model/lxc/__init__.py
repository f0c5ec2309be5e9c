"""A container on its node: its LXC configuration, and the records and state of its disks."""
