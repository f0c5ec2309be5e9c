"""A child process ends when the pipe that its parent holds is closed."""

import os
import select
import signal
import subprocess
import sys

import pytest

from tests.places import TOP

CHILD = """import subprocess, sys
from agent.core.forking import die_when_readable
program = subprocess.Popen(["sleep", "60"])
print("started", flush=True)
sys.stdin.readline()
die_when_readable({}, whole_group=True)
print("armed", flush=True)
program.wait()"""


@pytest.mark.parametrize("closed", ["before", "afterwards"])
def test_a_process_and_its_programs_die_with_the_pipe(closed):
    watched, held = os.pipe()
    with subprocess.Popen(
        [sys.executable, "-c", CHILD.format(watched)],
        cwd=TOP,
        stdin=subprocess.PIPE,
        stdout=subprocess.PIPE,
        pass_fds=[watched],
        start_new_session=True,
    ) as child:
        os.close(watched)
        assert child.stdout.readline() == b"started\n"
        if closed == "afterwards":
            child.stdin.close()
            assert child.stdout.readline() == b"armed\n"
        os.close(held)
        child.stdin.close()
        # The output ends only when the program, which has inherited it, has ended too.
        assert select.select([child.stdout], [], [], 30)[0] and child.stdout.read1() == b""
        assert child.wait() == -signal.SIGKILL
