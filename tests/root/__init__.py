"""Tests that need root on the host, for mounts, namespaces or root's role; see tests/unit."""
