"""The node's resident service: its sockets, workers, thin client and reconcilers."""
