"""The routes for pools of guests, grants and privileges."""
