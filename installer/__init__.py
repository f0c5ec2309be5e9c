"""The program that installs a node."""
