"""The ISO image and the netboot tree: create them, and inspect or prepare a built ISO."""
