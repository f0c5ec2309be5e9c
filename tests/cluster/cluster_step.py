"""Runs on a node in namespaces: the agent's cluster step, with the agent's retries.

The exit status is 0 if the step is done. With an argument, the process hangs after it has logged a
message that contains this text, so that a test can cut the power at that step.
"""

import logging
import signal
import sys
from pathlib import Path

sys.path.insert(0, "/usr/lib/slipway")

from agent.lifecycle.first_boot.converge import StepRunner  # noqa: E402
from agent.lifecycle.first_boot.journal import JOURNAL_PATH, StepJournal  # noqa: E402
from agent.lifecycle.first_boot.steps.cluster import ClusterStep  # noqa: E402
from agent.node import config  # noqa: E402
from agent.node.systemd import Systemd  # noqa: E402


class PausingHandler(logging.StreamHandler):
    def emit(self, record):
        super().emit(record)
        if sys.argv[1] and sys.argv[1] in record.getMessage():
            Path("/run/paused").touch()
            signal.pause()


logging.basicConfig(
    level=logging.INFO, format="%(asctime)s %(message)s", handlers=[PausingHandler()]
)
step = ClusterStep(config.load(), Systemd())
step.needs = ()
progress = StepRunner([step], StepJournal(JOURNAL_PATH), lambda _: None).converge()
sys.exit(progress[step.name].state != "done")
