"""Check the disk encryption of this node, and change its keys."""
