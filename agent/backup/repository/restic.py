"""Runs restic on a repository.

Secrets reach restic only through its environment and through files that only root can read, so
command lines can be logged and shown in dry runs. The environment must never be put into a plan.
"""

from __future__ import annotations

import json
import math
import os
import re
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from agent.backup.repository.model import Repository
from agent.core.errors import CommandTimeout, ErrorCode, SlipwayError
from agent.core.process import ERROR_CHARACTERS, Argument, ProcessResult, run, start_program
from agent.core.progress import report_note, warn
from agent.core.wait import poll_until

CACHE_DIR = Path("/var/cache/slipway/restic")
# restic's exit statuses. With INCOMPLETE, a backup has saved a snapshot although a read failed.
INCOMPLETE, NO_REPOSITORY, LOCKED, WRONG_PASSWORD = 3, 10, 11, 12
# Longer than a prune should take, and than the 30 minutes after which a dead node's lock is stale.
LOCK_WAIT_SECONDS = 6 * 3600
SSH_OPTION = "--option=sftp.args="
LOCK_RETRY = "--retry-lock=30s"
# restic itself would retry a failing server for 15 minutes.
QUERY_SECONDS, PROBE_SECONDS = 120, 10
LOCK_FAILURE = re.compile(r"\w+\(<lock/.*|unable to create lock in backend: (?!.*locked).*")
# Any other failure may pass, so restic gets some time to retry.
REFUSAL = re.compile(r"read-only|no space|quota|denied|forbidden|insufficient stor", re.IGNORECASE)
LOCK_RETRY_SECONDS = 30
POLL_SECONDS = 0.02
# `unlock` sends SIGHUP to the process ID in each lock of its own host, and that ID may now be that
# of a VM. Under a host name that no lock has, it goes by a lock's age alone.
AS_ANOTHER_HOST = ("unshare", "--uts", "sh", "-c", 'hostname unlock.invalid && exec "$@"', "sh")


class ResticError(SlipwayError):
    """restic has failed. `status` is its exit status."""

    def __init__(self, name: str, command: str, status: int, output: str) -> None:
        known = {
            NO_REPOSITORY: (
                "there is no repository at its location",
                "Check that its file system is mounted on this node.",
                ErrorCode.UNAVAILABLE,
            ),
            LOCKED: (
                "a backup, a restore or the maintenance has locked it",
                "Try again later. The lock of a failed node or process expires after 30 minutes.",
                ErrorCode.CONFLICT,
            ),
            WRONG_PASSWORD: ("the password is wrong", None, ErrorCode.INVALID),
        }
        message, hint, code = known.get(status, (f"restic {command} failed", output, None))
        if "no space left on device" in output and "cache" not in output:
            message = f"restic {command} failed: no space left on device"
            hint = (
                "Free a few MiB on its file system, and then delete backups. Restores still work."
            )
        super().__init__(message, where=f"repository {name}", hint=hint, code=code)
        self.status = status
        self.field = "password" if status == WRONG_PASSWORD else ""


@dataclass(frozen=True)
class Restic:
    """A repository as this node reaches it; see `agent.backup.repository.access`.

    Attributes:
        address: The location in restic's syntax.
        options: restic's options for the connection.
    """

    name: str
    settings: Repository
    address: str
    options: tuple[str, ...] = ()

    def argv(self, *arguments: Argument) -> tuple[str, ...]:
        """Return a command line, which needs `environment`. Prefer `run`, which waits for locks."""
        rate = self.settings.bandwidth_mib * 1024
        limits = (f"--limit-upload={rate}", f"--limit-download={rate}") if rate else ()
        place = (f"--repo={self.address}", f"--cache-dir={CACHE_DIR}", "--cleanup-cache")
        return "restic", *place, *self.options, *limits, *map(str, arguments)

    def environment(self) -> dict[str, str]:
        """Return the variables for restic, with the secrets. Raises SlipwayError."""
        settings = self.settings
        variables = {
            "RESTIC_PASSWORD": settings.password.get_secret_value(),
            "RESTIC_PROGRESS_FPS": "1",
        }
        if settings.username and settings.secret is not None:
            user, secret = (
                ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
                if settings.kind == "s3"
                else ("RESTIC_REST_USERNAME", "RESTIC_REST_PASSWORD")
            )
            variables |= {user: settings.username, secret: settings.secret.get_secret_value()}
        return variables

    def run(
        self,
        *arguments: Argument,
        accept: Collection[int] = (),
        wait: float = LOCK_WAIT_SECONDS,
        input: str | bytes | None = None,
        env: Mapping[str, str] | None = None,
        timeout: float | None = None,
        cwd: Path | None = None,
        on_line: Callable[[str], None] | None = None,
    ) -> ProcessResult:
        """Run a command of restic; see `agent.core.process.run`. Raises SlipwayError.

        Args:
            accept: The exit statuses other than 0 that are no error.
            wait: The seconds to wait while the repository is locked. Stale locks are removed.
        """
        deadline, variables = time.monotonic() + wait, {**(env or {}), **self.environment()}
        messages: list[str] = []

        def receive(line: str) -> None:
            if not line.startswith('{"message_type":"status"'):
                messages[:] = [*messages[-20:], line]
            if on_line:
                on_line(line)

        def attempt(*options: str) -> ProcessResult:
            messages.clear()
            return run(
                self.argv(*options, *arguments),
                check=False,
                input=input,
                env=variables,
                timeout=timeout,
                cwd=cwd,
                on_line=receive if on_line else None,
            )

        result = attempt()
        if result.status == LOCKED:
            self.remove_stale_locks()
            result = attempt()
        if result.status == LOCKED and wait:
            report_note(f"the repository {self.name} is locked; waiting for it")
        while result.status == LOCKED and time.monotonic() < deadline:
            self.remove_stale_locks()
            result = attempt(LOCK_RETRY)
        if result.status and result.status not in accept:
            output = describe_errors("\n".join(messages) or result.stderr or result.stdout)
            # restic sometimes closes the pipe from ssh before it has read all of the reason.
            if "unable to start the sftp session" in output:
                output = self.explain_ssh_failure() or output
            raise ResticError(self.name, str(arguments[0]), result.status, output)
        return result

    def explain_ssh_failure(self) -> str:
        """Log in to the SFTP server as restic does, and return ssh's error; empty if it works."""
        given = (x.removeprefix(SSH_OPTION) for x in self.options if x.startswith(SSH_OPTION))
        url, options = self.settings.url, " ".join(given).split()
        if self.settings.kind != "sftp":
            return ""
        login = ("-p", str(url.port or 22), "-l", url.username or "", "-s", url.hostname or "")
        done = run(["ssh", *options, *login, "sftp"], check=False, timeout=QUERY_SECONDS)
        return done.stderr.strip()[-ERROR_CHARACTERS:] if done.status else ""

    def query(self, *arguments: Argument) -> Any:
        """Return the JSON output of a command that only reads, even during the maintenance."""
        return json.loads(self.run(*arguments, "--json", "--no-lock", timeout=QUERY_SECONDS).stdout)

    def check_access(self) -> None:
        """Raise ResticError unless the repository opens, without restic's long retries."""
        lines: list[str] = []
        for seconds in (PROBE_SECONDS, QUERY_SECONDS):
            with suppress(CommandTimeout):
                self.run("cat", "config", "--no-lock", timeout=seconds, on_line=lines.append)
                return
            if reasons := re.findall(r"returned error, retrying after \S+ (.+)", "\n".join(lines)):
                status = NO_REPOSITORY if "bucket does not exist" in reasons[-1] else 1
                raise ResticError(self.name, "cat", status, reasons[-1])
        raise ResticError(self.name, "cat", 1, "Its location does not respond.")

    def remove_stale_locks(self) -> None:
        """Remove the locks that have not been refreshed for 30 minutes."""
        argv = (*AS_ANOTHER_HOST, *self.argv("unlock"))
        run(argv, check=False, env=self.environment(), timeout=QUERY_SECONDS)

    def wait_until_free(self) -> None:
        """Wait until no maintenance has locked the repository. Raises SlipwayError."""
        self.check_writable()
        self.run("list", "keys")

    def check_writable(self) -> None:
        """Raise SlipwayError if writes are known to fail. restic would retry for 15 minutes."""
        if self._is_read_only():
            option = "--no-read-only" if self.settings.read_only else "--read-only"
            raise SlipwayError(
                "it is read-only",
                where=f"repository {self.name}",
                hint="Make its location writable, or change its setting: "
                f"slipway backup repository set {self.name} {option}",
                code=ErrorCode.FORBIDDEN,
            )

    def choose_reading_options(self) -> tuple[str, ...]:
        """Wait like `wait_until_free`, and return the options for a command that only reads.

        Such a command locks the repository if it can, so that nothing is deleted meanwhile.
        """
        if self.settings.read_only:
            return ("--no-lock",)
        status, reason = 1, "its file system is read-only"
        if not self._is_read_only():
            status, reason = self._write_locks(self.argv("list", "keys"))
        # A replica that was taken during a prune keeps that lock for good.
        if status == LOCKED and self._write_locks((*AS_ANOTHER_HOST, *self.argv("unlock")))[0]:
            reason = "a stale lock cannot be removed"
        if reason:
            warn(f"no lock can be written in {self.name}, so it is read without one: {reason}")
            return ("--no-lock",)
        if status:
            self.wait_until_free()
        return ()

    def _is_read_only(self) -> bool:
        is_local = not self.settings.server and os.path.exists(self.address)
        return self.settings.read_only or (is_local and not os.access(self.address, os.W_OK))

    def _write_locks(self, argv: Sequence[Argument]) -> tuple[int, str]:
        """Run restic. Return its status, and why it could not write or remove a lock."""
        patience = time.monotonic() + LOCK_RETRY_SECONDS
        with start_program(argv, self.environment()) as program:

            def find_failure() -> str:
                return "".join(LOCK_FAILURE.findall(program.read_errors())[-1:])

            def has_ended() -> bool:
                failure = find_failure()
                is_lasting = failure and (REFUSAL.search(failure) or time.monotonic() > patience)
                return program.has_exited or bool(is_lasting)

            poll_until(bool, has_ended, math.inf, POLL_SECONDS)
            status = program.wait().status if program.has_exited else 1
            return status, find_failure().rpartition(": ")[2] if status else ""


def parse_messages(output: str) -> Iterator[dict[str, Any]]:
    """Yield the JSON objects among the lines that restic prints with `--json`."""
    for line in output.splitlines():
        with suppress(ValueError):
            if isinstance(message := json.loads(line), dict):
                yield message


def describe_errors(output: str) -> str:
    """Return the end of restic's output as plain text, with each line only once."""
    lines = []
    for line in output.splitlines():
        message = next(parse_messages(line), {"message": line})
        error = message.get("error")
        text = (error if isinstance(error, dict) else message).get("message", "")
        lines += str(text).strip().splitlines()
    return "\n  ".join(dict.fromkeys(filter(None, lines)))[-ERROR_CHARACTERS:]
