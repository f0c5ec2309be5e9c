"""The target's part of a migration."""
