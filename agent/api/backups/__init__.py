"""The routes for backups and backup jobs, and the steps of a restore."""

from agent.api.backups.restore import restore_steps

__all__ = ["restore_steps"]
