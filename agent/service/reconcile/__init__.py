"""The reconcilers, with which the node's service repairs the node."""
