"""Tests of the usage history."""
