"""Ends the logins, tokens and grants of a local account that has changed."""
