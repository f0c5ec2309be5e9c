"""Runs `slipway` commands without importing the agent again, which takes half a minute here."""

import signal
import sys
from functools import cache
from pathlib import Path

from agent.__main__ import main, make_parser
from agent.configuration.model import load_sections
from agent.core.forking import start_child
from agent.service.launcher import thin_client
from agent.service.resident import CommandSocket

get_parser = cache(make_parser)


def run_command(words):
    return main(words, get_parser(words[0]))


def start_command_service():
    """Serve the commands of LXC's hooks, as the node's service does."""
    get_parser("container")
    load_sections()
    path, version = Path(thin_client.SOCKET), thin_client.read_version()
    commands = CommandSocket(path, version, lambda: run_command(sys.argv[1:]))

    def serve():
        signal.signal(signal.SIGCHLD, signal.SIG_IGN)
        while True:
            commands.accept()

    with commands.listener:
        start_child(serve, keep=[commands.listener.fileno()])
