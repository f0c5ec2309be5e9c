"""Write the files of the login settings without losing a change that a user has made to them."""

from __future__ import annotations

import hashlib
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from pathlib import Path

from pydantic import ValidationError

from agent.access.sign_in import plan, query
from agent.access.sign_in.plan import Feature
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.model import LenientModel

STATE_PATH = "/var/lib/slipway/sign-in"


class Ownership(LenientModel):
    """The digests of the files that the agent may replace.

    Attributes:
        is_changing: A change has begun, so the services may not have loaded the files yet.
    """

    digests: frozenset[str] = frozenset()
    is_changing: bool = False


def read_ownership(feature: Feature) -> Ownership:
    """Return what the agent has last written or adopted. Raises OSError."""
    try:
        return Ownership.model_validate_json(_locate_record(feature).read_bytes())
    except (FileNotFoundError, ValidationError):
        return Ownership()


@contextmanager
def claim_files(feature: Feature, wanted: Mapping[str, str]) -> Iterator[bool]:
    """Own a feature's files while the block changes them, and yield whether they must change.

    Raises SlipwayError if a file is neither as wanted nor as the agent has left it, and OSError.
    """
    ownership = read_ownership(feature)
    present, digests = plan.digest_files(query.read_files(feature)), plan.digest_files(wanted)
    without_timeout = plan.digest_without_cache_timeout(wanted)
    known = ownership.digests | {*digests.values(), *without_timeout.values()}
    if edited := [path for path, digest in present.items() if digest not in known]:
        raise SlipwayError(
            f"the setting {feature.name} is not applied, because that would overwrite manual "
            f"changes in {', '.join(edited)}",
            hint="Add the changes to [sign-in], or move the files away; see docs/access.md.",
            code=ErrorCode.CONFLICT,
        )
    must_change = ownership.is_changing or present != digests
    if must_change:
        _save(feature, Ownership(digests=known, is_changing=True))
    yield must_change
    _save(feature, Ownership(digests=frozenset(digests.values())))


def replace_files(feature: Feature, wanted: Mapping[str, str]) -> None:
    """Write the wanted files, and delete the feature's others. Raises OSError."""
    present = query.read_files(feature)
    for path in feature.paths:
        if present.get(path) == wanted.get(path):
            continue
        if plan.COMMENT.search(present.get(path, "")):
            # The digests ignore comments, which a user may have added.
            content = query.locate(path).read_bytes()
            name = f"{Path(path).name}.{hashlib.sha256(content).hexdigest()[:12]}"
            write_atomically(query.locate(STATE_PATH) / "replaced" / name, content)
        if path in wanted:
            write_atomically(query.locate(path), wanted[path], mode=plan.MODES[path])
        else:
            query.locate(path).unlink()


def _save(feature: Feature, ownership: Ownership) -> None:
    if ownership != read_ownership(feature):
        write_atomically(_locate_record(feature), ownership.model_dump_json())


def _locate_record(feature: Feature) -> Path:
    return query.locate(STATE_PATH) / f"{feature.name}.json"
