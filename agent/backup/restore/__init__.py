"""Restores guests from directories and repositories."""
