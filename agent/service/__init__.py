"""The node's service, which offers the operations to local users and to other members."""
