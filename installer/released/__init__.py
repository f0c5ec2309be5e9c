"""Adapters for released signatures. Only the aliases in agent.released.aliases refer to them."""
