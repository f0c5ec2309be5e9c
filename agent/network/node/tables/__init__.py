"""The answer file's table [network]."""
