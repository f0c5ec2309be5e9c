"""The node's agent and the `slipway` command. docs/architecture.md lists its packages."""

__version__ = "0.5.0"
