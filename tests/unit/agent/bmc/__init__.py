"""Tests of the control of servers through their BMCs."""
