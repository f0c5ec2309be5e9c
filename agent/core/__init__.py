"""Errors, processes, files, templates, plans of commands, and the registry of operations."""
