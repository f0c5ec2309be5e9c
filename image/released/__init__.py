"""Adapters for functions and classes of released versions. Current code does not use them."""
