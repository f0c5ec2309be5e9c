"""Where each guest is: its identity, its owner, and the copies of its definition.

Only a guest's owner changes its definition. The owner is the node where the guest runs or last ran.
It writes the definition into the guest's claim, from which each member writes its copy. A member
refuses to start a guest from a copy with another digest than the claim's.
"""
