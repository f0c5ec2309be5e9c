"""A VM's disks: adding, resizing, moving, detaching and deleting them."""
