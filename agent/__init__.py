"""The node's agent and the `slipway` command. docs/architecture.md lists its packages."""

from agent import released_names

__version__ = "0.4.0"
released_names.install()
