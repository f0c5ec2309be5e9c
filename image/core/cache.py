"""The cache of build steps, addressed by the content of their inputs.

A step's ID is the SHA-256 of its name and its inputs. If a result with that ID exists, the step is
not run again. The inputs are stored with the result, so that a rebuild can be explained.

Several builds may use one cache. Only one of them runs a step at a time, and none deletes a result
that another has reserved.
"""

from __future__ import annotations

import fcntl
import hashlib
import json
import os
import shutil
import time
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager, suppress
from dataclasses import dataclass
from pathlib import Path

from agent.core.lock import file_lock
from image.core.progress import OutputListener

# Results kept per step. The previous one makes switching between two versions fast.
RESULTS_KEPT = 2
DURATION_FILE = "seconds"
# The steps whose results serve every stack.
SHARED_STEPS = ("zfs-modules", "wheel", "administrator", "boot-loaders")


@dataclass(frozen=True)
class BuildStep:
    """One build step.

    Attributes:
        inputs: Everything that the result depends on, as text by name.
        make: Fills an empty directory, and passes its tools' output lines to the listener.
    """

    name: str
    inputs: dict[str, str]
    make: Callable[[Path, OutputListener], None]

    @property
    def id(self) -> str:
        """The content ID, 16 hexadecimal digits."""
        return hash_inputs({"step": self.name, **self.inputs})


@dataclass(frozen=True)
class StepCache:
    """The directory of cached results, laid out as ROOT/STEP/ID/.

    Attributes:
        stack_root: Replaces `root` for the results of a stack other than the default, so that one
            stack never displaces another's.
    """

    root: Path
    stack_root: Path | None = None

    def folder(self, name: str) -> Path:
        """Return the directory with the results of the named step."""
        return (self.root if name in SHARED_STEPS else self.stack_root or self.root) / name

    def locate(self, step: BuildStep) -> Path:
        """Return the directory that holds the step's result once it has run."""
        return self.folder(step.name) / step.id

    def find(self, step: BuildStep) -> Path | None:
        """Return the directory of the step's finished result, or None."""
        folder = self.locate(step)
        return folder if folder.is_dir() else None

    @contextmanager
    def reserve(self, step: BuildStep) -> Iterator[None]:
        """Keep the step's present or future result from being deleted during the block."""
        self.folder(step.name).mkdir(parents=True, exist_ok=True)
        path = self.locate(step).with_suffix(".used")
        while True:
            with path.open("w") as file:
                fcntl.flock(file, fcntl.LOCK_SH)
                # The file is deleted together with the result, perhaps while this call waited.
                if os.fstat(file.fileno()).st_nlink:
                    yield
                    return

    def make(self, step: BuildStep, hear: OutputListener) -> Path:
        """Run the step and return its directory. An interrupted run never counts as finished."""
        folder = self.locate(step)
        waiting = "waiting for another build, which runs this step"
        with file_lock(folder.with_name("running"), lambda: hear(waiting)):
            if folder.is_dir():
                return folder
            for leftover in folder.parent.glob("*.partial"):
                shutil.rmtree(leftover)
            partial = folder.with_suffix(".partial")
            partial.mkdir()
            begin = time.monotonic()
            step.make(partial, hear)
            (partial / DURATION_FILE).write_text(f"{time.monotonic() - begin:.1f}")
            (partial / "inputs.json").write_text(json.dumps(step.inputs, indent=2, sort_keys=True))
            partial.rename(folder)
            self._delete_old_results(step.name)
        return folder

    def read_last_duration(self, name: str) -> float:
        """Return the seconds that the step took for its newest result, or 0 if it has none."""
        results = self._newest_first(name)
        return float((results[0] / DURATION_FILE).read_text()) if results else 0

    def why(self, step: BuildStep) -> str:
        """Explain a rebuild: name the inputs that differ from those of the newest result."""
        results = self._newest_first(step.name)
        if not results:
            return "never built"
        before = json.loads((results[0] / "inputs.json").read_text())
        names = before.keys() | step.inputs.keys()
        changed = sorted(n for n in names if before.get(n) != step.inputs.get(n))
        return f"changed: {', '.join(changed)}"

    def _newest_first(self, name: str) -> list[Path]:
        results = [p.parent for p in self.folder(name).glob("*/inputs.json")]
        finished = [p for p in results if p.suffix != ".partial"]
        return sorted(finished, key=lambda p: p.stat().st_mtime, reverse=True)

    def _delete_old_results(self, name: str) -> None:
        for old in self._newest_first(name)[RESULTS_KEPT:]:
            with old.with_suffix(".used").open("w") as file, suppress(BlockingIOError):
                fcntl.flock(file, fcntl.LOCK_EX | fcntl.LOCK_NB)
                # An interrupted deletion must not leave what looks like a finished result.
                shutil.rmtree(old.rename(old.with_suffix(".partial")))
                old.with_suffix(".used").unlink()


def hash_inputs(inputs: dict[str, str]) -> str:
    """Return a short hash of a mapping, independent of the order of its keys."""
    text = json.dumps(inputs, sort_keys=True)
    return hashlib.sha256(text.encode()).hexdigest()[:16]


def hash_paths(paths: Iterable[Path], base: Path) -> str:
    """Hash files and directories: their paths below `base`, executable bits and contents."""
    total = hashlib.sha256()
    for path in sorted(paths):
        for file in sorted(path.rglob("*")) if path.is_dir() else [path]:
            if file.is_symlink():
                total.update(f"{file.relative_to(base)}\0{file.readlink()}\0".encode())
            elif file.is_file() and "__pycache__" not in file.parts:
                executable = bool(file.stat().st_mode & 0o100)
                total.update(f"{file.relative_to(base)}\0{executable}\0".encode())
                total.update(hashlib.sha256(file.read_bytes()).digest())
    return total.hexdigest()


def hash_file(path: Path) -> str:
    """Return the SHA-256 of a file in hexadecimal."""
    with path.open("rb") as file:
        return hashlib.file_digest(file, "sha256").hexdigest()
