"""Cluster membership: certificates, joining and leaving, quorum and fencing."""
