"""Enrolment of new nodes, split into three processes with minimal privileges on every member.

* The endpoint faces the network. It is unprivileged, and has a server-only certificate.
* The privileged helper runs as root, writes records and adds nodes. Only the endpoint reaches it.
* The signer has the CA's key, but neither root nor network. Only the helper reaches it.
"""
