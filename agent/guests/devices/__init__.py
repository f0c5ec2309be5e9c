"""The node's devices and directories that guests can get, and the checks that protect the node."""
