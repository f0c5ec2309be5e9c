"""The local node: its configuration, services, IP address, disks and boot loader."""
