"""Adapters for released signatures."""
