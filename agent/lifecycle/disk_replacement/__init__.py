"""Replace a disk of this node, without erasing one that a guest uses."""
