"""The files of this node's tasks, which only root can read.

A task's record and log are durable. Its pending request, which may hold secrets, its progress and
the lock of its process are in memory. So are its record and log while the disk is full.
"""

from __future__ import annotations

import fcntl
import json
import os
import time
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from dataclasses import asdict, dataclass
from pathlib import Path

from agent.core.errors import ErrorCode, SlipwayError
from agent.core.files import write_atomically
from agent.core.progress import Message
from agent.runtime.tasks.model import Task

DURABLE = Path("/var/lib/slipway/tasks")
VOLATILE = Path("/run/slipway/tasks")
# The retention is per operation, so that frequent backups do not displace other tasks.
KEPT_PER_OPERATION = 100
MAX_LOG_BYTES = 2**20
LOG_IS_FULL = Message("warning", "the task's log is full; further messages are only in the journal")
# A request that no process has picked up for this long never will be.
PICKUP_SECONDS = 600


@dataclass(frozen=True)
class TaskFiles:
    """The files of one task."""

    id: str

    def save(self, task: Task) -> None:
        """Write the record. Raises OSError."""
        try:
            self._write(DURABLE, "json", task.model_dump_json())
        except OSError:
            self._write(VOLATILE, "json", task.model_dump_json())
        else:
            self._path(VOLATILE, "json").unlink(missing_ok=True)

    def load(self) -> Task:
        """Read the task's current state. Raises SlipwayError if there is no such task."""
        task = self._read_record()
        if task.state != "running":
            return task
        if self._is_pending() or self.read_pid():
            with suppress(OSError):
                progress = Message(**json.loads(self._path(VOLATILE, "progress").read_text()))
                return task.model_copy(update={"progress": progress})
            return task
        # It may have ended since the first read.
        task = self._read_record()
        return task.model_copy(update={"state": "interrupted"}) if task.state == "running" else task

    def put_request(self, text: str) -> None:
        """Leave the request for the task's process. Raises OSError."""
        self._write(VOLATILE, "request", text)

    def take_request(self) -> str | None:
        """Remove and return the pending request. Of two callers, only one gets it."""
        path = self._path(VOLATILE, "request")
        with suppress(FileNotFoundError):
            text = path.read_text()
            path.unlink()
            return text
        return None

    @contextmanager
    def running(self) -> Iterator[None]:
        """Mark this process as the task's. The kernel releases the lock if the process dies."""
        self._write(VOLATILE, "pid", str(os.getpid()))
        with self._path(VOLATILE, "pid").open() as lock:
            fcntl.flock(lock, fcntl.LOCK_EX)
            try:
                yield
            finally:
                for suffix in ("pid", "progress"):
                    self._path(VOLATILE, suffix).unlink(missing_ok=True)

    def read_pid(self) -> int:
        """Return the ID of the task's process, or 0 if it has none."""
        with suppress(FileNotFoundError), self._path(VOLATILE, "pid").open() as lock:
            try:
                fcntl.flock(lock, fcntl.LOCK_SH | fcntl.LOCK_NB)
            except BlockingIOError:
                return int(lock.read())
        return 0

    def append_message(self, message: Message) -> None:
        """Store a message. Once the disk has been full, the log continues in memory."""
        if message.kind == "progress":
            with suppress(OSError):
                self._write(VOLATILE, "progress", _encode(message))
            return
        self._path(VOLATILE, "progress").unlink(missing_ok=True)
        for folder in (VOLATILE,) if self._path(VOLATILE, "log").exists() else (DURABLE, VOLATILE):
            with suppress(OSError):
                with self._path(folder, "log").open("a") as log:
                    if log.tell() < MAX_LOG_BYTES:
                        log.write(_encode(message))
                        log.write(_encode(LOG_IS_FULL) if log.tell() >= MAX_LOG_BYTES else "")
                return

    def read_log(self) -> list[Message]:
        """Return the logged messages, without a line that is incomplete."""
        return self.read_new_messages({})

    def read_new_messages(self, offsets: dict[Path, int]) -> list[Message]:
        """Return the messages after `offsets`, which is then advanced."""
        messages = []
        for path in (self._path(folder, "log") for folder in (DURABLE, VOLATILE)):
            with suppress(FileNotFoundError, NotADirectoryError), path.open("rb") as log:
                log.seek(offsets.get(path, 0))
                *lines, incomplete = log.read().split(b"\n")
                offsets[path] = log.tell() - len(incomplete)
                for line in lines:
                    with suppress(ValueError):
                        messages.append(Message(**json.loads(line)))
        return messages

    def delete(self) -> None:
        """Delete the task's files."""
        for folder in (DURABLE, VOLATILE):
            for suffix in ("log", "request", "progress", "pid", "json"):
                self._path(folder, suffix).unlink(missing_ok=True)

    def _is_pending(self) -> bool:
        with suppress(FileNotFoundError):
            return time.time() - self._path(VOLATILE, "request").stat().st_mtime < PICKUP_SECONDS
        return False

    def _read_record(self) -> Task:
        for folder in (VOLATILE, DURABLE):
            with suppress(FileNotFoundError, NotADirectoryError, ValueError):
                return Task.model_validate_json(self._path(folder, "json").read_bytes())
        raise SlipwayError(
            f"there is no task {self.id}", hint="See: slipway task list", code=ErrorCode.NOT_FOUND
        )

    def _path(self, folder: Path, suffix: str) -> Path:
        return folder / f"{self.id}.{suffix}"

    def _write(self, folder: Path, suffix: str, text: str) -> None:
        folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        write_atomically(self._path(folder, suffix), text)


def _encode(message: Message) -> str:
    return json.dumps(asdict(message)) + "\n"


def list_folders() -> tuple[Path, Path]:
    """Return the directories in which the tasks' files change."""
    return DURABLE, VOLATILE


def load_tasks() -> list[Task]:
    """Return this node's tasks, oldest first."""
    tasks = []
    for task_id in {path.stem for folder in (DURABLE, VOLATILE) for path in folder.glob("*.json")}:
        with suppress(SlipwayError):
            tasks.append(TaskFiles(task_id).load())
    return sorted(tasks, key=lambda task: task.started)


def delete_expired_tasks() -> None:
    """Delete the ended tasks beyond the retention count."""
    counts: Counter[str] = Counter()
    for task in reversed(load_tasks()):
        counts[task.operation] += 1
        if counts[task.operation] > KEPT_PER_OPERATION and task.state != "running":
            with suppress(OSError):
                TaskFiles(task.id).delete()
