"""Applies the cluster's records to this node, across all features."""
