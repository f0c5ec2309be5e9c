"""The builder, which turns package lists into an ISO image, and the netboot server."""
