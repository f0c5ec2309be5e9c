"""The build: its steps, their inputs, and the order in which they run."""
