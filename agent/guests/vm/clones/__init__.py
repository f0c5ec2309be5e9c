"""Clones of VMs, and templates."""
