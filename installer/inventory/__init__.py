"""Detect the server's hardware: disks, NICs and firmware."""
