"""Each reconciler's part of the CIB, as a file that changes only if that part does.

Most changes of the CIB concern no reconciler, or only one.
"""

from __future__ import annotations

import hashlib
import json
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path

from agent.cluster.store.registry import GUEST_CLAIMS, RECORD_TYPES, Watcher

FOLDER = Path("/run/slipway/records")
# A shorter text is its own digest, so that the configuration's revision can be read from the file.
DIGEST_CHARACTERS = 24
# The beginning of a claim identifies it, and has its owner, revision and definition's digest.
CLAIM_CHARACTERS = 160


def get_digests_path(watcher: Watcher) -> Path:
    """Return the file of a watcher. It exists once Pacemaker has answered since the boot."""
    return FOLDER / watcher


def select_digests(watcher: Watcher, texts: Mapping[str, str]) -> dict[str, str]:
    """Return the digest of each record that concerns a watcher. Pure."""
    types = [each for each in RECORD_TYPES if watcher in each.watchers]
    names = {each.name for each in types if not each.has_keys}
    prefixes = tuple(each.name for each in types if each.has_keys)
    found = (x for x in texts if x in names or x.startswith(prefixes))
    return {name: _digest(name, texts[name]) for name in found}


def read_digests(watcher: Watcher) -> dict[str, str]:
    """Return the digests as they were last saved; none before that."""
    with suppress(OSError, ValueError, TypeError):
        return dict(json.loads(get_digests_path(watcher).read_text()))
    return {}


def _digest(name: str, text: str) -> str:
    if name.startswith(GUEST_CLAIMS.prefix):
        return text[:CLAIM_CHARACTERS]
    is_short = len(text) < DIGEST_CHARACTERS
    return text if is_short else hashlib.sha256(text.encode()).hexdigest()[:DIGEST_CHARACTERS]
