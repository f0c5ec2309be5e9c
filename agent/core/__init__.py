"""Errors, processes, files and templates, shared by the builder, the installer and the agent."""
