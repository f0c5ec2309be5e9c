"""The program that installs a node."""

# Importing agent installs the aliases for the names of released versions.
import agent  # noqa: F401
