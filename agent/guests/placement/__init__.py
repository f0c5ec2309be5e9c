"""Chooses the member for a new guest."""
