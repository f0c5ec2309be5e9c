"""The requests that a member sends to a server, which is a member with Ceph's packages."""
