"""A mail server, and the person who reads what nodes tell."""

from __future__ import annotations

import subprocess
import sys
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from email import message_from_bytes, policy
from pathlib import Path

from image.tryout.wait import wait_until

# A stuck queue is reported after five minutes.
LIMIT = 900.0


@dataclass(frozen=True)
class Mailbox:
    """folder: a Maildir, or none yet; listens: HOST:PORT of its server; enter: what runs a program
    in the network of that.
    """

    folder: Path
    listens: str
    enter: Sequence[str] = ()

    @contextmanager
    def served(self) -> Iterator[Mailbox]:
        """Its server runs while the context lasts."""
        argv = [*self.enter, sys.executable, "-m", "aiosmtpd", "-n", "--listen", self.listens]
        with subprocess.Popen([*argv, "-c", "aiosmtpd.handlers.Mailbox", self.folder]) as server:
            try:
                wait_until(
                    lambda: self.folder.exists() or None, LIMIT, "a server", where=self.listens
                )
                yield self
            finally:
                server.terminate()

    def having(self, words: str, heading: str = "New") -> list[Path]:
        """The mails with these words below a heading."""
        return [
            path
            for path in self.folder.glob("new/*")
            for part in _text(path).split("\n\n")
            if part.startswith(f"{heading}:") and words in part
        ]

    def wait_for(self, words: str, heading: str = "New", *, since: float | None = None) -> float:
        """Wait for the one such mail; gives the seconds to its arrival, from now or time.time()."""
        begin, what = since or time.time(), f"a mail with {heading}: {words}"
        (mail,) = wait_until(lambda: self.having(words, heading) or None, LIMIT, what, where="mail")
        return round(mail.stat().st_mtime - begin, 1)


def _text(path: Path) -> str:
    return message_from_bytes(path.read_bytes(), policy=policy.default).get_content()
