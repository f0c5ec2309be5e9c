"""The node's program: rooms with one purpose each, see docs/architecture.md."""

from agent import released_names

__version__ = "0.3.0"
released_names.install()
