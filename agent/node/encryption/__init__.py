"""Disk encryption: LUKS2 containers whose key is sealed by Clevis."""
