"""A command that the service runs behaves like one in the caller's own process."""

import os
import pty
import signal
import subprocess
import sys
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest

from agent.service.launcher import thin_client
from image.tryout.wait import wait_until
from tests.places import TOP

# The command line of these programs is Python code.
SERVICE = """
import os, signal, sys
from pathlib import Path
from agent.core.caller import identify_process
from agent.core.foreground import run_in_foreground
from agent.service.launcher.thin_client import read_version
from agent.service.resident import CommandSocket
import subprocess, time
signal.signal(signal.SIGCHLD, signal.SIG_IGN)
version = read_version() if sys.argv[2] == "same" else (0, 0)
commands = CommandSocket(Path(sys.argv[1]), version, lambda: exec(sys.argv[1]) or 0)
print(flush=True)
while True:
    commands.accept()
"""
CLIENT = """
import sys
sys.path.insert(0, "{folder}")
import thin_client
thin_client.PATIENCE_SECONDS = {patience}
{prelude}
thin_client.run_in_service("{socket}")
print("in its own process")
"""
AS_NOBODY = "import os; os.setgroups([7]); os.setgid(65534); os.setuid(65534)"
WAIT = "print(os.getpid(), flush=True); time.sleep(600)"
# A test run in the background, or under nohup, ignores signals that these tests send.
PYTHON = ("env", "--default-signal", sys.executable)
PIPES = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}


class Service:
    def __init__(self, process, socket):
        self.process, self.socket = process, socket

    def argv(self, code, prelude="", patience=60):
        values = {"socket": self.socket, "prelude": prelude, "patience": patience}
        client = CLIENT.format(folder=Path(thin_client.__file__).parent, **values)
        return [*PYTHON, "-IS", "-c", client, code]

    def run(self, code, prelude="", patience=60, wrapper=(), **options):
        argv = [*wrapper, *self.argv(code, prelude, patience)]
        options = {"input": "", **options}
        return subprocess.run(argv, capture_output=True, text=True, timeout=60, **options)

    @contextmanager
    def start(self, code):
        """Yield a running client, and the first number that its command prints."""
        streams = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE}
        with subprocess.Popen(self.argv(code), text=True, process_group=0, **streams) as client:
            try:
                yield client, int(client.stdout.readline())
            finally:
                client.kill()


@contextmanager
def serve(version="same", wrapper=()):
    with TemporaryDirectory() as folder:
        os.chmod(folder, 0o755)
        argv = [*wrapper, *PYTHON, "-c", SERVICE, f"{folder}/socket", version]
        with subprocess.Popen(argv, cwd=TOP, stdout=subprocess.PIPE) as process:
            try:
                assert process.stdout.readline()
                yield Service(process, f"{folder}/socket")
            finally:
                process.kill()


@pytest.fixture(scope="module")
def service():
    with serve() as made:
        yield made


def wait_for_state(pid, *states):
    def has_state():
        try:
            return Path(f"/proc/{pid}/stat").read_text().split()[2] in states or None
        except (FileNotFoundError, ProcessLookupError):
            return "gone" in states or None

    wait_until(has_state, 30, f"the state {states}", where=str(pid), interval=0.01)


def test_streams_files_and_settings_are_the_callers(service, tmp_path):
    (tmp_path / "relative").write_text("here")
    code = """print(input(), open("relative").read(), open("/dev/fd/9").read(), os.environ["WORD"])
print(oct(os.umask(0)), os.nice(0), time.strftime("%Z"), "ü", file=sys.stderr)
sys.exit(os.sysconf("SC_OPEN_MAX"))"""
    shell = ("nice", "-n", "7", "sh", "-c", 'umask 027; ulimit -n 99; exec "$@" 9<relative', "sh")
    env = {"WORD": "wört", "TZ": "ABC-3", "PATH": os.environ["PATH"]}
    done = service.run(code, wrapper=shell, input="typed\n", cwd=tmp_path, env=env)
    assert (done.returncode, done.stdout) == (99, "typed here here wört\n")
    assert done.stderr == f"0o27 {os.nice(0) + 7} ABC ü\n"


def test_another_user_gets_no_privileges(service):
    code = """print(os.getresuid(), os.getresgid(), os.getgroups(), identify_process().role.name)
print(*(x for x in open("/proc/self/status") if x.startswith("CapPrm"))); open("/etc/shadow")"""
    done = service.run(code, AS_NOBODY, cwd="/")
    ids = (65534,) * 3
    assert done.stdout.split("\n")[:2] == [f"{ids} {ids} [7] ANYONE", f"CapPrm:\t{0:016}"]
    assert done.returncode == 1 and "PermissionError" in done.stderr


def test_a_directory_that_the_user_cannot_enter_stays_the_commands(service, tmp_path):
    (tmp_path / "etc").mkdir()
    (tmp_path / "etc/passwd").write_text("private")
    tmp_path.chmod(0o700)
    done = service.run("print(os.getcwd()); open('etc/passwd')", AS_NOBODY, cwd=tmp_path)
    assert done.stdout == f"{tmp_path}\n"
    assert "Permission denied: 'etc/passwd'" in done.stderr


@pytest.mark.parametrize(("owner", "is_served"), [(65534, True), (65533, False)])
def test_a_directory_that_root_cannot_enter_is_never_replaced(tmp_path, owner, is_served):
    tmp_path.chmod(0o700)
    # As on an NFS export that squashes root.
    squashed = ("setpriv", "--inh-caps=-all", "--bounding-set=-dac_override,-dac_read_search")
    prelude = f"import os; os.chown('.', {owner}, -1); {AS_NOBODY}"
    with serve(wrapper=squashed) as own:
        done = own.run("print(os.getcwd())", prelude, cwd=tmp_path)
    assert done.stdout == (f"{tmp_path}\n" if is_served else "in its own process\n")


def test_the_callers_mounts_are_entered(service):
    wrapper = (
        "unshare",
        "--mount",
        "sh",
        "-c",
        'mount -t tmpfs own /mnt; : >/mnt/a; exec "$@"',
        "",
    )
    assert service.run("print(os.listdir('/mnt'))", wrapper=wrapper).stdout == "['a']\n"


@pytest.mark.parametrize(
    "wrapper",
    [("unshare", "--net"), ("setpriv", "--no-new-privs"), ("setpriv", "--bounding-set=-sys_time")],
)
def test_a_caller_in_a_sandbox_runs_its_command_itself(service, wrapper):
    assert service.run("print('served')", wrapper=wrapper).stdout == "in its own process\n"


def test_a_service_that_is_frozen_down_or_older_runs_nothing(tmp_path):
    code = f"open('{tmp_path}/ran', 'w')"
    with serve("other") as older:
        assert older.run(code).stdout == "in its own process\n"
    with serve() as own:
        own.process.send_signal(signal.SIGSTOP)
        assert own.run(code, patience=0.1).stdout == "in its own process\n"
        own.process.send_signal(signal.SIGCONT)
        assert own.run("print('served')").stdout == "served\n"
        own.process.kill()
        own.process.wait()
        assert own.run(code).stdout == "in its own process\n"
    assert not (tmp_path / "ran").exists()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGHUP, signal.SIGKILL])
def test_a_signal_ends_both_processes(service, number):
    with service.start(WAIT) as (client, worker):
        client.send_signal(number)
        assert client.wait(30) == -number
        wait_for_state(worker, "gone", "Z")


def test_a_timeout_also_ends_the_commands_programs(service):
    code = "print(subprocess.Popen(['sleep', '600']).pid, flush=True); time.sleep(600)"
    with subprocess.Popen(["timeout", "600", *service.argv(code)], **PIPES) as limit:
        program = int(limit.stdout.readline())
        limit.send_signal(signal.SIGALRM)
        assert limit.wait(30) == 124
        wait_for_state(program, "gone", "Z")


def test_a_killed_worker_is_a_killed_command(service):
    with service.start(WAIT) as (client, worker):
        os.kill(worker, signal.SIGKILL)
        assert client.wait(30) == -signal.SIGKILL


def test_a_command_is_suspended_and_can_clean_up_after_an_interrupt(service):
    with service.start(f"try: {WAIT}\nexcept KeyboardInterrupt: sys.exit(130)") as (client, worker):
        client.send_signal(signal.SIGTSTP)
        wait_for_state(client.pid, "T")
        wait_for_state(worker, "T")
        client.send_signal(signal.SIGCONT)
        wait_for_state(worker, "S")
        client.send_signal(signal.SIGINT)
        assert client.wait(30) == 130


def test_a_command_survives_the_service():
    with serve() as own, own.start(f"try: {WAIT}\nfinally: sys.exit(5)") as (client, _):
        own.process.kill()
        own.process.wait()
        client.send_signal(signal.SIGINT)
        assert client.wait(30) == 5


def test_a_terminal_reaches_the_command_and_its_programs(service):
    code = """status = run_in_foreground(["sh", "-c", "echo own >/dev/tty; exit 3"])
print(sys.stdout.isatty(), status)
signal.signal(signal.SIGINT, lambda *_: None)
sys.exit(-subprocess.call(["sh", "-c", "echo ready; exec sleep 600"]))"""
    terminal, inside = pty.openpty()
    streams = dict.fromkeys(("stdin", "stdout", "stderr"), inside)
    with subprocess.Popen(["setsid", "--ctty", *service.argv(code)], **streams) as client:
        os.close(inside)
        with open(terminal, "r+b", buffering=0) as screen:
            assert [screen.readline().strip() for _ in range(3)] == [b"own", b"True 3", b"ready"]
            screen.write(b"\x03")
            assert client.wait(30) == signal.SIGINT
