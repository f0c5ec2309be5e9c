"""The operations on containers."""
