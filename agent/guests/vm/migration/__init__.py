"""Migrates a VM to another member, together with its local disks."""
