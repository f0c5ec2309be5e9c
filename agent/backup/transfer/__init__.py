"""Moves the data of guests into repositories and out of them."""
