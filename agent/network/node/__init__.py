"""A node's own bonds, bridges, VLANs and addresses, at its installation and afterwards."""
