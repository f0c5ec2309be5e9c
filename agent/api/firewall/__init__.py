"""The routes for the firewall of the cluster, its nodes and its guests."""
