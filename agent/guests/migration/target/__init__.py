"""The target's part of a VM's migration."""
