"""Form a cluster from a kit that lists all members; see docs/architecture.md."""
