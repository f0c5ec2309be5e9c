"""Replicated storage on the members' own disks, with Debian's Ceph."""
