"""The marker that disks carry until the installation on them is complete.

It is a prefix of a partition name. The installer treats a marked disk as empty, so a booted node
clears the marker in case a power failure left it behind.
"""

from __future__ import annotations

import json

from agent.core.process import run
from agent.node import ceph

UNFINISHED = "slipway-unfinished-"
FINISHED = "system"


def clear_markers() -> None:
    """Clear the marker on all disks. Raises CommandFailed."""
    columns = "PARTLABEL,PARTN,PARTTYPE,PKNAME"
    listed = run(["lsblk", "--json", "--list", "--output", columns]).stdout
    for part in json.loads(listed)["blockdevices"]:
        if (part["partlabel"] or "").startswith(UNFINISHED):
            disk = f"/dev/{part['pkname']}"
            name = ceph.PARTITION_NAME if part["parttype"] == ceph.PARTITION_TYPE else FINISHED
            # The disk is in use, and the kernel does not need the new name.
            quiet = ["--quiet", "--no-reread", "--no-tell-kernel"]
            run(["sfdisk", *quiet, "--part-label", disk, str(part["partn"]), name])
