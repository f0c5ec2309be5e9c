"""Controls servers through their BMCs, for the netboot server, for users and for fencing."""
