"""The lock that lets one node at a time change the metadata of a shared volume group."""
