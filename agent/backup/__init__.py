"""Backup, restore, schedules, repositories and disaster recovery."""
