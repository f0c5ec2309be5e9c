"""The node and the images of the VMs to back up."""

from __future__ import annotations

from pathlib import Path

from agent.backup import plan
from agent.backup.model import Retention

IMAGES = Path("/var/lib/libvirt/images")
KEEP_ONE = Retention(job="", keep=1)
SETTINGS = f"""fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{IMAGES}"
[boot]
esps = []
kernel_parameters = []
"""
LOADER = "<loader readonly='yes' type='pflash'>/usr/share/OVMF/OVMF_CODE_4M.fd</loader>"


def images() -> list[Path]:
    """All but the folder for backups that go on."""
    return [path for path in IMAGES.iterdir() if path != plan.SCRATCH_DIR]
