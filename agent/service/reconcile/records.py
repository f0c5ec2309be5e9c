"""Turns changes of the CIB into hints, and makes sure that Pacemaker saves the CIB."""

from __future__ import annotations

import json
import time
from xml.etree import ElementTree

from agent.cluster.pacemaker import cib
from agent.cluster.store.digests import get_digests_path, select_digests
from agent.cluster.store.registry import SAVE_REQUEST, Watcher
from agent.core.errors import CommandFailed, TransientError
from agent.core.files import check_free_space, write_if_changed
from agent.core.process import run
from agent.core.wait import poll_until

SAVING_SECONDS = 5


def reconcile_records() -> list[str]:
    """Update each watcher's digests. Raises TransientError while the saved CIB is behind."""
    try:
        live = cib.parse_version(cib.read_root())
        saved = cib.read_saved()
        is_behind = saved is None or cib.parse_version(saved) < live
        _save_digests(cib.read_configuration() if saved is None or is_behind else saved)
    except CommandFailed:
        return ["Pacemaker to run"]
    if is_behind and not _wait_until_saved(live):
        _resume_saving()
        if not _wait_until_saved(live):
            raise TransientError(f"Pacemaker has not saved the CIB in {cib.SAVED}")
    return []


def _wait_until_saved(version: tuple[int, int]) -> bool:
    def is_saved() -> bool:
        saved = cib.read_saved()
        return saved is not None and cib.parse_version(saved) >= version

    return poll_until(bool, is_saved, SAVING_SECONDS)


def _resume_saving() -> None:
    """After a failed write, Pacemaker saves again only after SIGPIPE, and then the next change.

    Raises TransientError while the disk would refuse that, so that no change is made in vain.
    """
    try:
        check_free_space(cib.SAVED.parent)
    except OSError as error:
        reason = f"Pacemaker has not saved the CIB in {cib.SAVED}: {error.strerror}"
        raise TransientError(reason) from None
    run(["pkill", "--signal", "PIPE", "--exact", "pacemaker-based"], check=False)
    SAVE_REQUEST.write(cib.Cib(), int(time.time()))


def _save_digests(root: ElementTree.Element) -> None:
    # The properties are not checked, so that a later release's records still cause hints.
    pairs = cib.parse_nvpairs(root, "configuration/crm_config/cluster_property_set")
    texts = {name.removeprefix(cib.PREFIX): text for name, text in pairs.items()}
    managed = (x.get("value", "") for x in root.iterfind(".//primitive//nvpair[@name='config']"))
    for watcher in Watcher:
        digests = select_digests(watcher, texts)
        digests |= dict.fromkeys(managed, "") if watcher is Watcher.GUESTS else {}
        write_if_changed(get_digests_path(watcher), json.dumps(digests, sort_keys=True))
