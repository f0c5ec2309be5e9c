"""Rolling upgrades: one node at a time installs a release, and rolls back if that fails."""
