"""The root disks and volumes of containers."""
