"""Tells what a node offers a new or changed guest."""
