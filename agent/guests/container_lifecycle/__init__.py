"""The operations on containers, which also involve templates and the cluster."""
