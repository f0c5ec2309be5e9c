"""The NICs of containers."""
