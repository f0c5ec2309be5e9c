"""The boot-time agent, which runs the steps that turn an installed system into a working node."""
