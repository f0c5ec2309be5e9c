"""The usage history of this node and its guests, in round-robin databases (RRDtool)."""
