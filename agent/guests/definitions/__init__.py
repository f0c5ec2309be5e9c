"""Keeps a current copy of every guest's definition on every member.

Only a guest's owner writes its definition. The owner is the node where the guest runs or last ran.
It publishes the definition's digest in the CIB, as a claim, and sends a copy to each member. A
member refuses to start a guest from a copy with another digest.
"""
