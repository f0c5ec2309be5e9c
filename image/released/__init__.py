"""Adapters for released signatures. Only the aliases in agent.released_names refer to them."""
