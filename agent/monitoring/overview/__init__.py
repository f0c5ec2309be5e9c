"""The cluster overview: each node reports its local state, and any node can combine the reports."""
