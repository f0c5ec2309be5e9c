"""The consoles of containers, and commands that run in them."""
