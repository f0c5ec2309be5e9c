"""Reads the usage of this node and of its guests."""
