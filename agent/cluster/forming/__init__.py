"""Form a cluster from a kit that lists all members; see README.md in this package."""
