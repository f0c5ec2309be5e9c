"""Maintenance mode: drains a node by moving or shutting down its guests, and returns them later."""
