"""The SSH connection to the server of a ZFS over iSCSI storage."""

from __future__ import annotations

import shlex
from collections.abc import Iterator
from dataclasses import dataclass, replace
from functools import partial
from pathlib import Path
from typing import Literal

from agent.core.command_plan import Command, plan_replace_file
from agent.core.preconditions import Precondition
from agent.core.process import run
from agent.core.template import render
from agent.storage import registry
from agent.storage.model import ZfsIscsi
from agent.storage.states import plan_delete_files

SSH_CONFIGS = Path("/run/slipway/storage-servers")
QUERY_SECONDS = 20
LIO_SECONDS = 300


@dataclass(frozen=True)
class ZfsServer:
    """The server of the storage with this name."""

    name: str
    storage: ZfsIscsi

    def plan_connect(self) -> Iterator[Command]:
        """Configure SSH, and verify the login, the dataset and LIO's library."""
        text = render("agent/storages/ssh_config", name=self.name, storage=self.storage)
        yield plan_replace_file(SSH_CONFIGS / self.name, text, 0o644)
        yield Command(self.ssh_argv("zfs", "list", "-t", "filesystem", self.storage.dataset))
        yield Command(self.ssh_argv("python3", "-c", "import rtslib_fb"))

    def plan_disconnect(self) -> Iterator[Command]:
        """Undo `plan_connect`. The server keeps its volumes and targets."""
        yield plan_delete_files(SSH_CONFIGS / self.name)

    def ssh_argv(self, *argv: str) -> tuple[str, ...]:
        """Return the command line that runs a program on the server."""
        return "ssh", "-F", str(SSH_CONFIGS / self.name), self.storage.server, shlex.join(argv)

    def plan_remotely(self, step: Command) -> Command:
        """Move a step to the server, with its preconditions and its undo."""

        def move(precondition: Precondition) -> Precondition:
            return replace(precondition, argv=self.ssh_argv(*precondition.argv))

        return replace(
            step,
            argv=self.ssh_argv(*step.argv),
            undo=step.undo and self.ssh_argv(*step.undo),
            preconditions=tuple(map(move, step.preconditions)),
            mine=step.mine and move(step.mine),
        )

    def plan_target(
        self, action: Literal["export", "unexport"], target: str, device: str
    ) -> Command:
        """Plan to create or delete the iSCSI target of a device, and to save LIO's settings."""
        argv = self.ssh_argv("python3", "-", action, target, device)
        return Command(argv, call=partial(self._run_lio_program, argv))

    def _run_lio_program(self, argv: tuple[str, ...]) -> None:
        program = render(
            "agent/storages/lio.py",
            username=self.storage.username,
            password=registry.secret_path(self.name).read_text(),
            listen="[::0]" if ":" in self.storage.server else "0.0.0.0",
        )
        run(argv, input=program, timeout=LIO_SECONDS)

    def read_sizes(self) -> tuple[int, int]:
        """Return the dataset's capacity and used space in bytes. Raises SlipwayError."""
        argv = self.ssh_argv("zfs", "list", "-Hp", "-o", "used,available", self.storage.dataset)
        used, free = map(int, run(argv, timeout=QUERY_SECONDS).stdout.split())
        return used + free, used
