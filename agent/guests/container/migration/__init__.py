"""Restart migration of containers."""
