"""What is read of the medium before anything is written: what the plan takes, and no more."""

from __future__ import annotations

import hashlib
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from installer.core.medium import PATHS_ON_MEDIUM, ZFS_IMAGE, MediumFile, MediumManifest
from installer.engine import COMMON_MEDIUM_FILES, BackgroundMediumVerifier


@pytest.fixture
def medium(tmp_path: Path) -> MediumManifest:
    """All its files are whole, but for the layer for ZFS."""
    files = {}
    for name, path in PATHS_ON_MEDIUM.items():
        content = name.encode() * 1000
        (tmp_path / path).parent.mkdir(exist_ok=True)
        (tmp_path / path).write_bytes(content if name != ZFS_IMAGE else b"damaged")
        digest = hashlib.sha256(content).hexdigest()
        files[name] = MediumFile(size_bytes=len(content), sha256=digest)
    return MediumManifest(version="1", kernel_version="6", files=files, folder=tmp_path)


def test_what_the_plan_does_not_take_is_not_read(medium: MediumManifest) -> None:
    check = BackgroundMediumVerifier(medium)
    check.wait(COMMON_MEDIUM_FILES)
    assert check.done_bytes == sum(medium.files[name].size_bytes for name in COMMON_MEDIUM_FILES)


def test_what_it_takes_is_read(medium: MediumManifest) -> None:
    with pytest.raises(SlipwayError, match="damaged"):
        BackgroundMediumVerifier(medium).wait([*COMMON_MEDIUM_FILES, ZFS_IMAGE])


def test_a_slow_medium_tells_how_far_it_is(
    medium: MediumManifest, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Each part is read when the last one was told."""
    monkeypatch.setattr("installer.engine.PROGRESS_POLL_SECONDS", 0.01)
    told: list[tuple[int, int]] = []
    total = sum(medium.files[name].size_bytes for name in COMMON_MEDIUM_FILES)

    def read_slowly(self: MediumManifest, progress, names) -> None:
        for part in range(1, 5):
            progress(part * total // 4, total)
            while told[-1:] != [(part * total // 4, total)]:
                pass

    monkeypatch.setattr(MediumManifest, "verify", read_slowly)
    BackgroundMediumVerifier(medium).wait(
        COMMON_MEDIUM_FILES, lambda done, all_of_it: told.append((done, all_of_it))
    )
    assert [done * 4 // total for done, _ in dict.fromkeys(told)][-4:] == [1, 2, 3, 4]
