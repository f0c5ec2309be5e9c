"""Replaces an existing guest with one of its backups."""
