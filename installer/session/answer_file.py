"""Convert the draft to an answer file for installing another server. Pure."""

from __future__ import annotations

import tomlkit

from installer.inventory.model import Inventory
from installer.plan.disk_match import disk_matches_name
from installer.session.draft import Document, value_at, with_value

HEADER_COMMENTS = (
    "Created by the Slipway installer. For another server, change global.fqdn and network.cidr.",
    'Disks that contain data are rejected. To ERASE them, add at the top: wipe = "selected"',
)
RECOVERY_KEY = ("disk-setup", "encryption", "recovery-key")
RECOVERY_COMMENT = "Add recovery-certificate or recovery-key to [disk-setup.encryption]."


def format_answer_file(draft: Document, inventory: Inventory) -> str:
    """Return the draft as the text of an answer file.

    Disks are listed by kernel name ("sda") instead of this server's serial numbers. The recovery
    key is left out, because the file goes to a USB drive or into a QR code.
    """
    names = value_at(draft, ("disk-setup", "disk-list")) or []
    portable = with_value(
        draft, ("disk-setup", "disk-list"), [_short_name(name, inventory) for name in names]
    )
    comments = list(HEADER_COMMENTS)
    if value_at(draft, RECOVERY_KEY):
        portable = with_value(portable, RECOVERY_KEY, None)
        comments.append(RECOVERY_COMMENT)
    document = tomlkit.document()
    for comment in comments:
        document.add(tomlkit.comment(comment))
    document.add(tomlkit.nl())
    for key, value in portable.items():
        document.add(key, tomlkit.item(value))
    return tomlkit.dumps(document)


def _short_name(name: str, inventory: Inventory) -> str:
    return next((disk.name for disk in inventory.disks if disk_matches_name(disk, name)), name)
