"""Reports the crashes of this node's daemons, which raises Ceph's check RECENT_CRASH."""

from __future__ import annotations

import shutil
from contextlib import suppress

from agent.storage.ceph.client import Ceph, CephRefusalError
from agent.storage.ceph.daemons import DATA

FOLDER = DATA / "crash"
# Debian's manager writes such a dump for some modules at each start, and works nevertheless.
HARMLESS = b"PyModule::load_subclass_of"


def report_crashes(ceph: Ceph) -> None:
    """Post each new dump, and keep it in `posted`. Raises SlipwayError or OSError."""
    for dump in sorted(path.parent for path in FOLDER.glob("*/done")):
        about = (dump / "meta").read_bytes() if (dump / "meta").exists() else b""
        if HARMLESS in about:
            shutil.rmtree(dump)
        elif about and ceph.ask("mgr stat")["available"]:
            # The manager's module may still be loading.
            with suppress(CephRefusalError):
                ceph.read("crash post", about)
                (FOLDER / "posted").mkdir(exist_ok=True)
                dump.rename(FOLDER / "posted" / dump.name)
