"""Form a cluster from a kit that lists all members; see agent/cluster/README.md."""
