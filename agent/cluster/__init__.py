"""Membership, trust, quorum, fencing and the record store. It knows nothing about guests."""
