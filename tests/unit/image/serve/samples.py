"""Inputs that several modules share."""

CLUSTER = """
[[groups]]
name = "rack"
match.mac = "*"
cluster = "lab"
nodes = {node1 = "10.0.0.10", node2 = ""}
"""
