"""The cluster's nodes, guests and storages, with their current state and usage.

Nothing is collected in the background. A reading has a time limit, so that a dead node or storage
server leaves only its own part unknown.
"""
