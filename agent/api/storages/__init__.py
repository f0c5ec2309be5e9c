"""The routes for storages and their contents."""
