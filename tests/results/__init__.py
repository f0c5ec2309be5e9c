"""The latest result of each long test, and the programs that use it."""
