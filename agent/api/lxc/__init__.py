"""The routes that create, configure and delete containers."""
