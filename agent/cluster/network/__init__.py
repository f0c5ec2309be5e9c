"""How members reach each other: addresses, host names, firewall, tunnel and file copies."""
