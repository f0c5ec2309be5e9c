"""Keeps each guest's settings with it when it is created, renamed, replaced or deleted."""
