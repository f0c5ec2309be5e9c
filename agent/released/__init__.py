"""Aliases for released names, and adapters for released signatures."""
