"""What in the CIB concerns guests or certificates is noted for their services, and nothing else.

The node's own program and Pacemaker's cibadmin, on a CIB in a file.
"""

from __future__ import annotations

import pytest

from agent.core.process import run
from agent.guests.ha.transaction import AFTER
from tests.cluster.test_ha_scores import Offline, offline

__all__ = ["offline"]

pytestmark = pytest.mark.lab

GUESTS, CERTIFICATES = "guests", "certificates"
# Texts in the CIB, and the services that each concerns.
TOKENS = "tokens"
TELLS: dict[str, set[str]] = {
    "token-1234": {TOKENS},
    "add-lock": set(),
    "replicated-vm-web__node2": set(),
    "guest-vm-web__1": {GUESTS},
    "copies-node2": {GUESTS},
    "replica-vm-web": {GUESTS},
    "schedule-nightly": {GUESTS},
    "maintenance-node2": {GUESTS},
    "leaving-node2": {GUESTS},
    "moved-vm-web": {GUESTS},
    "arriving-container-mail": {GUESTS},
    "ssh-node2": {GUESTS},
    "signer-node2": {CERTIFICATES},
    "revocations": {CERTIFICATES},
    "revoked-1f": {CERTIFICATES},
    "rotation": {GUESTS, CERTIFICATES},
}


def noted(offline: Offline) -> dict[str, int]:
    """Note the records: the inode of each file, another one when it was written anew."""
    run(["chroot", offline.root, "env", f"CIB_file={AFTER}", "/usr/lib/slipway/note-records"])
    folder = offline.root / "run/slipway/records"
    return {name: (folder / name).stat().st_ino for name in (GUESTS, CERTIFICATES, TOKENS)}


def write(offline: Offline, name: str, text: str) -> None:
    """Write one of Slipway's texts."""
    pair = f'<nvpair id="slipway-{name}-text" name="slipway-{name}" value="{text}"/>'
    xml = f'<cluster_property_set id="slipway-{name}">{pair}</cluster_property_set>'
    argv = ["cibadmin", "--modify", "--allow-create", "--scope", "crm_config", "--xml-text", xml]
    run(["chroot", offline.root, "env", f"CIB_file={AFTER}", *argv])


def test_who_is_told(offline: Offline) -> None:
    before = noted(offline)
    told = {}
    for name in TELLS:
        write(offline, name, "one")
        after = noted(offline)
        told[name] = {kind for kind in after if after[kind] != before[kind]}
        before = after
    assert told == TELLS
