"""Run commands on an emulated server over SSH, with a generated key."""

from __future__ import annotations

import shlex
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from pathlib import Path

from agent.core.errors import CommandTimeout
from agent.core.process import ProcessResult, run
from image.tryout.wait import wait_until

# The exit status of ssh when it cannot connect or log in.
NO_CONNECTION = 255
# Every emulated server has a new host key.
ANY_HOST = {"StrictHostKeyChecking": "no", "UserKnownHostsFile": "/dev/null"}
# Never prompt, and suppress ssh's warnings, which callers would read as error output.
UNATTENDED = {
    "BatchMode": "yes",
    "ConnectTimeout": "20",
    "IdentitiesOnly": "yes",
    "LogLevel": "ERROR",
}
# Connections are shared, because each login costs an emulated server seconds of CPU time.
MULTIPLEXING = {"ControlMaster": "auto", "ControlPath": "/tmp/ssh-%C", "ControlPersist": "60"}


def _options(options: Mapping[str, str]) -> list[str]:
    return [word for name, value in options.items() for word in ("-o", f"{name}={value}")]


# The options of every non-interactive ssh and scp command.
BATCH_OPTIONS = ["-F", "none", *_options(ANY_HOST | UNATTENDED | MULTIPLEXING)]


@dataclass(frozen=True)
class SshKeyPair:
    """An SSH key pair. `public` is the line for authorized_keys."""

    private: Path
    public: str


def ensure_key_pair(folder: Path) -> SshKeyPair:
    """Return the key pair in the directory, generating it if needed."""
    private = folder / "id_ed25519"
    if not private.exists():
        folder.mkdir(parents=True, exist_ok=True)
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-C", "laboratory", "-f", private])
    return SshKeyPair(private, private.with_suffix(".pub").read_text().strip())


@dataclass(frozen=True)
class SshLogin:
    """A root login on an emulated server, by default through a forwarded loopback port.

    Attributes:
        patience: The factor for all timeouts, for a VM with time dilation.
    """

    port: int
    key: SshKeyPair
    host: str = "127.0.0.1"
    patience: float = 1.0

    @property
    def login(self) -> list[str]:
        """The command for an interactive shell."""
        return ["ssh", *_options(ANY_HOST), *self._destination]

    @property
    def _destination(self) -> list[str]:
        return ["-i", str(self.key.private), "-p", str(self.port), f"root@{self.host}"]

    def run(
        self, argv: Sequence[str], *, check: bool = True, limit: float = 120, input: str = ""
    ) -> ProcessResult:
        """Run a program on the server. Raises CommandFailed, or CommandTimeout after `limit` s."""
        command = ["ssh", *BATCH_OPTIONS, *self._destination, "--", shlex.join(argv)]
        return run(command, check=check, timeout=limit * self.patience, input=input)

    def output(self, *argv: str) -> str:
        """Run a program on the server, and return its stripped output."""
        return self.run(argv).stdout.strip()

    def copy(self, file: Path, target: str) -> None:
        """Copy a file to the server. Raises CommandFailed."""
        login = ["-i", str(self.key.private), "-P", str(self.port)]
        run(["scp", "-q", *BATCH_OPTIONS, *login, file, f"root@127.0.0.1:{target}"])

    def wait_until_up(self, limit: float) -> None:
        """Wait until the server accepts a login.

        Raises EmulationTimeoutError after `limit` seconds.
        """
        # The shared connection from before a reboot may still appear to be open.
        run(["ssh", *BATCH_OPTIONS, "-O", "exit", *self._destination], check=False)

        def attempt() -> bool | None:
            try:
                return self.run(["true"], check=False, limit=30).status != NO_CONNECTION or None
            except CommandTimeout:
                return None

        limit *= self.patience
        wait_until(attempt, limit, "a login over SSH", where=f"port {self.port}", interval=1)
