"""The storages for guests' disks, including Ceph, and one interface to their volumes."""
