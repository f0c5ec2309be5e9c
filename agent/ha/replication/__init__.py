"""Replication: syncoid periodically copies guests' ZFS disks to other members."""
