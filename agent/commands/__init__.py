"""The commands of `slipway`, which parse arguments and format results."""
