"""An emulated server's serial console: timestamped lines, waiting for text, and typing."""

from __future__ import annotations

import codecs
import re
import socket
import threading
import time
from collections.abc import Callable
from dataclasses import dataclass

from image.tryout.errors import EmulationError, EmulationTimeoutError

# Terminal control: CSI sequences, OSC sequences, two-character escapes, and bare returns.
CONTROL_SEQUENCE = re.compile(
    r"\x1b\[[0-?]*[ -/]*[@-~]|\x1b\][^\x07\x1b]*(\x07|\x1b\\)|\x1b[ -/]*[0-~]|\r"
)
# The number of console lines that an error shows.
LAST_LINES = 25


@dataclass(frozen=True)
class ConsoleLine:
    """A console line without control sequences, and the seconds since power-on at its end."""

    seconds: float
    text: str


@dataclass(frozen=True)
class ConsoleMatch:
    """A match on the console, and the seconds since power-on at which it appeared."""

    seconds: float
    match: re.Match[str]


class SerialConsole:
    """A client of the serial console. A thread reads continuously, so that no output is lost.

    Each search starts where the previous match ended.
    """

    def __init__(
        self,
        connection: socket.socket,
        power_on: float,
        *,
        name: str,
        on_line: Callable[[ConsoleLine], None] | None = None,
    ) -> None:
        """Start reading.

        Args:
            power_on: The time.monotonic() at which the VM started.
            name: The VM's name, for error messages.
            on_line: Called from the reading thread with each complete line.
        """
        self._connection = connection
        self._power_on = power_on
        self._name = name
        self._on_line = on_line
        self._lines: list[ConsoleLine] = []
        self._unfinished = ""
        # Called from the reading thread with the raw output, including control sequences.
        self.on_data: Callable[[bytes], None] | None = None
        self._ended = False
        self._position = (0, 0)
        self._changed = threading.Condition()
        self._thread = threading.Thread(target=self._read, name=f"serial of {name}", daemon=True)
        self._thread.start()

    @property
    def lines(self) -> list[ConsoleLine]:
        """All complete lines so far."""
        with self._changed:
            return list(self._lines)

    def wait_for(
        self, pattern: str, limit: float, what: str, *, unless: str | None = None
    ) -> ConsoleMatch:
        """Wait until a line, complete or not, matches the pattern.

        Args:
            limit: The timeout in seconds, after which LabTimeout is raised.
            what: Describes the expected text in error messages.
            unless: A pattern that means failure; a match raises EmulationError.
        """
        wanted = re.compile(pattern)
        unwanted = re.compile(unless) if unless else None
        end = time.monotonic() + limit
        with self._changed:
            while True:
                if found := self._search(wanted, unwanted, what):
                    return found
                if self._ended:
                    raise self._error(f"the machine ended while waiting for {what}")
                if not self._changed.wait(end - time.monotonic()):
                    raise EmulationTimeoutError(
                        what, limit, where=self._name, hint=self._last_lines()
                    )

    def skip_output(self) -> None:
        """Let the next search begin after everything that has arrived so far."""
        with self._changed:
            self._position = (len(self._lines), len(CONTROL_SEQUENCE.sub("", self._unfinished)))

    def send(self, text: str) -> None:
        """Type the text; a line ends with "\\n"."""
        self._connection.sendall(text.encode())

    def log_in(self, user: str, password: str, limit: float) -> None:
        """Log in as a user who has a shell. `limit` is the timeout for each prompt, in seconds."""
        self.send("\n")
        self.wait_for("login: $", limit, "the login prompt")
        self.send(f"{user}\n")
        self.wait_for("Password: $", limit, "the password prompt")
        self.send(f"{password}\n")
        self.wait_for("[#$] $", limit, f"the shell of {user}")

    def run(self, command: str, limit: float) -> tuple[int, list[str]]:
        """Run a command in the console's shell, and return its exit status and output.

        The output also contains any kernel messages, because they share the console.
        """
        # The shell computes the markers, so that the echo of the typed command does not match them.
        self.send(f'echo "<$((40 + 2))>"; {command}; echo "<end $?>"\n')
        self.wait_for("<42>", limit, f"the shell to start: {command}")
        first = self._position[0]
        found = self.wait_for(r"<end (\d+)>", limit, f"the end of: {command}")
        last = self._position[0]
        output = [line.text for line in self.lines[first + 1 : last]]
        unfinished = found.match.string[: found.match.start()]
        return int(found.match[1]), [*output, unfinished] if unfinished else output

    def close(self) -> None:
        """Disconnect from the console without affecting the VM."""
        if not self._ended:
            self._connection.shutdown(socket.SHUT_RDWR)
        self._thread.join()
        self._connection.close()

    def _search(
        self, wanted: re.Pattern[str], unwanted: re.Pattern[str] | None, what: str
    ) -> ConsoleMatch | None:
        """Search the new output. Only the unfinished line is searched more than once."""
        now = time.monotonic() - self._power_on
        index, column = self._position
        for line in [
            *self._lines[index:],
            ConsoleLine(now, CONTROL_SEQUENCE.sub("", self._unfinished)),
        ]:
            if match := wanted.search(line.text, column):
                self._position = (index, match.end())
                return ConsoleMatch(line.seconds, match)
            if unwanted and unwanted.search(line.text, column):
                self._position = (index, len(line.text))
                raise self._error(f"while waiting for {what}, the console said: {line.text}")
            if index < len(self._lines):
                index, column = index + 1, 0
                self._position = (index, column)
        return None

    def _read(self) -> None:
        decoder = codecs.getincrementaldecoder("utf-8")(errors="replace")
        while data := self._receive():
            if self.on_data:
                self.on_data(data)
            self._add(decoder.decode(data))
        with self._changed:
            self._ended = True
            self._changed.notify_all()

    def _receive(self) -> bytes:
        try:
            return self._connection.recv(65536)
        except ConnectionResetError:
            return b""

    def _add(self, text: str) -> None:
        seconds = time.monotonic() - self._power_on
        with self._changed:
            *complete, self._unfinished = (self._unfinished + text).split("\n")
            lines = [ConsoleLine(seconds, CONTROL_SEQUENCE.sub("", line)) for line in complete]
            self._lines += lines
            self._changed.notify_all()
        for line in lines:
            if self._on_line:
                self._on_line(line)

    def _last_lines(self) -> str:
        last = [f"{line.seconds:8.1f}  {line.text}" for line in self._lines[-LAST_LINES:]]
        last.append(f"          {CONTROL_SEQUENCE.sub('', self._unfinished)}")
        return "the last lines on the serial console:\n" + "\n".join(last)

    def _error(self, message: str) -> EmulationError:
        return EmulationError(message, where=self._name, hint=self._last_lines())
