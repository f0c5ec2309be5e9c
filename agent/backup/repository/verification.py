"""Finds and repairs damage in a repository.

A verification takes no lock in the repository, so backups continue meanwhile, and the lock of a
failed node does not delay it. Only a prune would disturb it; the caller's maintenance lock excludes
that.
"""

from __future__ import annotations

import re
import shutil
import time
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from tempfile import mkdtemp

from agent.backup.repository import restic as restic_module
from agent.backup.repository.restic import Restic, ResticError, describe_errors
from agent.backup.repository.snapshots import Snapshot, delete_snapshots, list_counted_snapshots
from agent.backup.repository.state import MAX_TEXT_CHARACTERS, update_state
from agent.core.errors import SlipwayError
from agent.core.progress import report_note

VERDICT = "Fatal: repository contains errors"
MAX_LINES = 1000
# A pack has about 16 MiB.
PACKS_AT_ONCE = 32
RESERVE_BYTES = 1 << 30
_REPAIR_PACKS = "restic repair packs "
_PROGRESS = re.compile(r"\[[0-9:]+\] +(?:(\d+)\.\d+% +\d+ / \d+ (\w+))?")
_STEP = re.compile(r"using temporary cache|load indexes|check (all|snapshots)|read (all|group)|$")


@dataclass(frozen=True)
class Damage:
    """What restic has reported, and the pack files whose contents are wrong."""

    description: str
    packs: tuple[str, ...]


class DamagedRepositoryError(SlipwayError):
    """A verification has found damage."""

    def __init__(self, name: str, description: str) -> None:
        super().__init__(
            f"the repository is damaged: {description}",
            where=f"repository {name}",
            hint=f"Run: slipway backup repository repair {name}. If that leaves damage, see "
            "docs/backup-repositories.md.",
        )


def verify_all(restic: Restic) -> None:
    """Read all data, and record the result. Raises DamagedRepositoryError or SlipwayError."""
    damage = find_damage(restic, "--read-data")
    update_state(
        restic.name, verified=int(time.time()), damage=damage.description if damage else ""
    )
    if damage:
        raise DamagedRepositoryError(restic.name, damage.description)
    _delete_pack_copies(restic)


def find_damage(restic: Restic, *options: str) -> Damage | None:
    """Check the structure, and read the data that the options select. Raises SlipwayError."""
    damage = _check(restic, *options)
    if damage and not damage.packs:
        # A failed request, or a deletion or a prune by another host, also counts as an error.
        with suppress(ResticError):
            restic.choose_reading_options()
        damage = _check(restic, *options)
    return damage or _find_cut_backups(restic)


def _find_cut_backups(restic: Restic) -> Damage | None:
    """restic's own check is content once `restic repair snapshots` has cut the damage out."""
    cut = [each for each in list_counted_snapshots(restic) if each.is_cut]
    names = ", ".join(sorted({f"{' '.join(x.group.split('/')[:2])} {x.time}" for x in cut}))
    text = f"data was removed from these backups: {names}"
    return Damage(text[:MAX_TEXT_CHARACTERS], ()) if cut else None


def _check(restic: Restic, *options: str) -> Damage | None:
    lines: list[str] = []
    tenths = {0}

    def receive(line: str) -> None:
        if not (progress := _PROGRESS.match(line)):
            # There is a line for each damaged block, and the verdict follows them.
            if len(lines) < MAX_LINES or line.startswith((VERDICT, _REPAIR_PACKS)):
                lines.extend([] if _STEP.match(line) else [line])
        elif progress[2] == "packs" and (tenth := int(progress[1]) // 10) not in tenths:
            tenths.add(tenth)
            report_note(f"verifying {restic.name}: {progress[1]} %")

    restic_module.CACHE_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    result = restic.run("check", "--no-lock", *options, accept=[1], on_line=receive)
    if result.status == 0:
        return None
    output = "\n".join(lines)
    if VERDICT not in output:
        raise ResticError(restic.name, "check", result.status, describe_errors(output))
    packs = re.search(f"(?m)^{_REPAIR_PACKS}(.+)$", output)
    errors = (x for x in lines if re.search(r"error|failed|not exist|unexpected|not found", x))
    return Damage(
        next(errors).strip()[:MAX_TEXT_CHARACTERS], tuple(packs[1].split() if packs else ())
    )


def repair(restic: Restic, *, delete_damaged: bool) -> list[Snapshot]:
    """Remove damaged data, so that later backups save it again. Raises SlipwayError.

    Returns the snapshots that need the lost data. The damage stays recorded while any exist.
    """
    damage = find_damage(restic, "--read-data")
    if not damage:
        update_state(restic.name, verified=int(time.time()), damage="")
        _delete_pack_copies(restic)
        return []
    update_state(restic.name, damage=damage.description)
    report_note(f"repairing {restic.name}")
    restic.run("repair", "index")
    _salvage_packs(restic, damage.packs)
    damaged = _list_damaged(restic)
    if delete_damaged:
        delete_snapshots(restic, [each.id for each in damaged])
    if delete_damaged or not damaged:
        verify_all(restic)
    return damaged


def _get_pack_copies_dir(restic: Restic) -> Path:
    return restic_module.CACHE_DIR / "damaged-packs" / restic.name


def _salvage_packs(restic: Restic, packs: tuple[str, ...]) -> None:
    """restic drops whatever it fails to download, but first copies each pack to its directory."""
    copies = _get_pack_copies_dir(restic)
    for start in range(0, len(packs), PACKS_AT_ONCE):
        copies.mkdir(mode=0o700, parents=True, exist_ok=True)
        if shutil.disk_usage(copies).free < RESERVE_BYTES:
            raise SlipwayError(
                "there is no room for more copies of damaged packs",
                where=str(copies),
                hint="Move or delete the copies, and run the repair again.",
            )
        folder = Path(mkdtemp(dir=copies))
        restic.run("repair", "packs", *packs[start : start + PACKS_AT_ONCE], cwd=folder)
    if packs:
        report_note(f"{copies} has the damaged packs until the repository has no damage")


def _delete_pack_copies(restic: Restic) -> None:
    shutil.rmtree(_get_pack_copies_dir(restic), ignore_errors=True)


def _list_damaged(restic: Restic) -> list[Snapshot]:
    """A real `repair snapshots` would leave disks with missing data that look complete."""
    output = restic.run("repair", "snapshots", "--dry-run").stdout
    reports = re.split(r"(?m)^snapshot (?=[0-9a-f]{8} of )", output)[1:]
    ids = tuple(each[:8] for each in reports if re.search(r"(?m)^would (save|delete)", each))
    return [
        each for each in list_counted_snapshots(restic) if each.is_cut or each.id.startswith(ids)
    ]
