"""The routes for HA-managed guests and HA groups."""
