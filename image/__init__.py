"""The builder, which turns package lists into an ISO image, and the netboot server."""

# Importing agent installs the aliases for released names.
import agent  # noqa: F401
