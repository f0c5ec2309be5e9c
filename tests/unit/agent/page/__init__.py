"""Tests of the web UI that need no browser."""
