"""Replicated storage on the members' own disks, with Ceph."""
