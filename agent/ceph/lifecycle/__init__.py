"""Keeps the data in Ceph available while members stop, upgrade, or leave the cluster."""
