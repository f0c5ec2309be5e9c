"""Commands of Slipway on a real node, with failures and power cuts in the middle of them: nothing
is lost that nobody gave up.

Needs Slipway and Python alone, as it runs on nodes too (`__main__.py`).
"""

# Where the simulated node has its containers on btrfs.
BTRFS = "/var/lib/libvirt/guests"
