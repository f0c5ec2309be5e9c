"""Collects what the planner must know, and applies it to new and migrating guests."""
