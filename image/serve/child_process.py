"""Child processes that end with the server: nginx and dnsmasq."""

from __future__ import annotations

import logging
import threading
from collections.abc import Callable, Sequence
from pathlib import Path

from agent.core.errors import CommandFailed, SlipwayError
from agent.core.process import Argument, run

log = logging.getLogger(__name__)


class ChildProcess:
    """A program that runs until the server exits or crashes.

    setpriv asks the kernel to kill it when the thread that started it ends. It is PID 1 of a PID
    namespace, so its own children end with it; otherwise nginx workers would keep holding the
    ports.
    """

    def __init__(
        self,
        argv: Sequence[Argument],
        ended: Callable[[SlipwayError], None],
        privileges: Sequence[str] = (),
    ) -> None:
        """`ended` is called if the program exits. `privileges` are options for setpriv."""
        self._argv = argv
        self._privileges = privileges
        self._ended = ended
        self._thread = threading.Thread(target=self._run, daemon=True)
        self._thread.start()

    def _run(self) -> None:
        name = Path(self._argv[0]).name
        # unshare ignores SIGTERM; changing the user clears the parent-death signal.
        bound = ("setpriv", "--pdeathsig", "KILL")
        namespace = ("unshare", "--pid", "--fork", "--")
        argv = [*bound, "--", *namespace, *bound, *self._privileges, "--", *self._argv]
        try:
            run(argv, on_line=lambda line: log.info("%s: %s", name, line))
            error = SlipwayError("ended by itself", where=name)
        except CommandFailed as failed:
            error = SlipwayError(f"{name} ended", hint=failed.output or None)
        except SlipwayError as failed:
            error = failed
        self._ended(error)


def setpriv_options(user: str, capabilities: Sequence[str]) -> list[str]:
    """Return the setpriv options that run a program as this user with only these capabilities."""
    words = ",".join(f"+{name}" for name in capabilities)
    return [
        *("--reuid", user, "--regid", "nogroup", "--clear-groups", "--no-new-privs"),
        *("--inh-caps", words, "--ambient-caps", words),
    ]
