"""Rescue mode: find, mount and repair installed systems."""
