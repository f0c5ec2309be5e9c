"""The cluster's trust: its CA, node certificates, join tokens, and their records in the CIB."""
