"""The firewall of nodes and guests: its rules, and the nftables tables that enforce them."""
