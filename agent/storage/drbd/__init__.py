"""Mirrors of two members' disks, with DRBD. The design is in ../README.md."""
