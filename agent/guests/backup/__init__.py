"""Backups of VMs (virtnbdbackup) and containers (tar), stored in a directory."""
