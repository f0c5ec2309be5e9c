"""Backup repositories: deduplicated, encrypted backup targets that restic maintains."""
