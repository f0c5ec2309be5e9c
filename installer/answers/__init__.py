"""Find, parse and validate the answer file."""
