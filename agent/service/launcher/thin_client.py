"""Has the node's service run a command, because importing the agent takes a second or more.

The service forks a worker, which takes this process's identity and then says READY. Only after that
does the client send its command line and its open files. Up to that moment, it can run the command
itself instead, and a frozen service holds none of its pipes.

/usr/bin/slipway imports this module alone, before `site`. Each import costs every command time, so
it uses the C modules behind `os`, `signal` and `socket`.
"""

import fcntl
import marshal
import posix
import sys

import _signal  # type: ignore[import-not-found]
import _socket

SOCKET = "/run/slipway/command.socket"
PATIENCE_SECONDS = 2.0
MAX_MESSAGE_BYTES, MAX_FILES = 1 << 18, 64
# The worker's messages. They carry its ID, a program that needs the terminal, and the exit status.
READY, FOREGROUND, EXIT = "ready", "foreground", "exit"
FORWARDED = ("HUP", "INT", "QUIT", "TERM", "USR1", "USR2", "ALRM", "TSTP", "WINCH")


def read_version() -> tuple[int, int]:
    """Identify the installed agent. An upgrade replaces all of its files."""
    status = posix.stat(__file__)
    return status.st_ino, status.st_mtime_ns


def run_in_service(path: str = SOCKET) -> None:
    """Run this process's command in the service, and exit. Returns if the service cannot do it."""
    if not _can_delegate():
        return
    connection = _socket.socket(_socket.AF_UNIX, _socket.SOCK_SEQPACKET)
    handled = {getattr(_signal, f"SIG{name}") for name in FORWARDED}
    handled = {x for x in handled if _signal.getsignal(x) != _signal.SIG_IGN} | {_signal.SIGIO}
    mask = _signal.pthread_sigmask(_signal.SIG_BLOCK, ())
    try:
        connection.settimeout(PATIENCE_SECONDS)
        connection.connect(path)
        kind, worker, version = marshal.loads(connection.recv(MAX_MESSAGE_BYTES))
        if (kind, version) != (READY, read_version()):
            raise EOFError
        _signal.pthread_sigmask(_signal.SIG_BLOCK, handled)
        _send_command(connection)
    except (OSError, EOFError, ValueError):
        connection.close()
        _signal.pthread_sigmask(_signal.SIG_SETMASK, mask)
        return
    except KeyboardInterrupt:
        posix._exit(128 + _signal.SIGINT)
    posix._exit(_follow(connection, worker, handled))


def _can_delegate() -> bool:
    """A worker has no controlling terminal, so it cannot open that, or be stopped for reading."""
    if None in (sys.stdin, sys.stdout, sys.stderr) or sys.getfilesystemencoding() != "utf-8":
        return False
    if any(word.endswith("/dev/tty") for word in sys.argv):
        return False
    try:
        return posix.tcgetpgrp(0) == posix.getpgrp()
    except OSError:
        return True


def _send_command(connection: _socket.socket) -> None:
    numbers = []
    for number in map(int, posix.listdir("/proc/self/fd")):
        try:
            numbers += [number] if posix.get_inheritable(number) else []
        except OSError:
            continue
    if len(numbers) > MAX_FILES:
        raise ValueError
    mask = posix.umask(0)
    posix.umask(mask)
    command = {
        "arguments": sys.argv,
        "environment": posix.environ,
        "files": numbers,
        "umask": mask,
        "encoding": (sys.stdout.encoding, sys.stdout.errors),
    }
    rights = b"".join(each.to_bytes(4, sys.byteorder) for each in numbers)
    connection.sendmsg([marshal.dumps(command)], [(_socket.SOL_SOCKET, _socket.SCM_RIGHTS, rights)])


def _follow(connection: _socket.socket, worker: int, handled: set[int]) -> int:
    """Forward signals until the worker has ended, and return its exit status."""
    fcntl.fcntl(connection, fcntl.F_SETOWN, posix.getpid())
    connection.setblocking(False)
    fcntl.fcntl(connection, fcntl.F_SETFL, posix.O_ASYNC | posix.O_NONBLOCK)
    last = _signal.SIGKILL
    while True:
        try:
            kind, value = marshal.loads(connection.recv(MAX_MESSAGE_BYTES))
        except BlockingIOError:
            found = _signal.sigwaitinfo(handled)
            if found.si_signo != _signal.SIGIO:
                is_for_job = found.si_code > 0 or found.si_pid == posix.getpgrp()
                _forward(found.si_signo, worker, is_for_job=is_for_job)
                is_fatal = found.si_signo not in (_signal.SIGTSTP, _signal.SIGWINCH)
                last = found.si_signo if is_fatal else last
            continue
        except (OSError, EOFError):
            _raise(last)
            return 128 + int(last)
        if kind == EXIT:
            return int(value)
        connection.send(marshal.dumps(_run_in_foreground(value, handled)))


def _forward(number: int, worker: int, *, is_for_job: bool) -> None:
    """A terminal, or a group's leader such as `timeout`, also signals the command's programs."""
    try:
        if number == _signal.SIGTSTP:
            posix.killpg(worker, _signal.SIGSTOP)
            _raise(number)
            posix.killpg(worker, _signal.SIGCONT)
        else:
            posix.kill(-worker if is_for_job else worker, number)
    except ProcessLookupError:
        return


def _raise(number: int) -> None:
    """Let a signal have its default effect on this process."""
    if number != _signal.SIGKILL:
        _signal.signal(number, _signal.SIG_DFL)
    _signal.pthread_sigmask(_signal.SIG_UNBLOCK, [number])
    _signal.raise_signal(number)
    _signal.pthread_sigmask(_signal.SIG_BLOCK, [number])


def _run_in_foreground(argv: list[str], handled: set[int]) -> int:
    """The program gets the terminal's signals itself, and decides what they mean."""
    defaults = (_signal.SIGPIPE, _signal.SIGXFSZ)
    try:
        pid = posix.posix_spawnp(argv[0], argv, posix.environ, setsigmask=(), setsigdef=defaults)
    except OSError:
        return 127
    _signal.pthread_sigmask(_signal.SIG_BLOCK, [_signal.SIGCHLD])
    while not (ended := posix.waitpid(pid, posix.WNOHANG))[0]:
        found = _signal.sigwaitinfo({*handled, _signal.SIGCHLD})
        if found.si_signo == _signal.SIGTSTP:
            _raise(found.si_signo)
        elif found.si_code <= 0:
            posix.kill(pid, found.si_signo)
    return posix.waitstatus_to_exitcode(ended[1])
