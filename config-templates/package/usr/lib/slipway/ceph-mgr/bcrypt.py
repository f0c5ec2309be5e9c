"""Replaces bcrypt for Ceph's manager, whose subinterpreters cannot load the real module."""
