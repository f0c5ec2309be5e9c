"""The real server with the sample routes. Arguments: a folder for its files, and its socket."""

import os
import socket
import sys
from pathlib import Path

from agent.api import application, server, workers
from agent.api.errors import ApiError
from agent.api.routing import Route, load_routes
from agent.cluster.pacemaker import corosync_conf
from agent.core import event_log
from agent.core.caller import Caller, Role
from agent.monitoring.inventory import runtime
from agent.node.web_certificate import cockpit
from agent.runtime.tasks import files, runner
from tests.unit.agent.api import samples

TIMEOUT, PER_SOURCE, WORKERS_PER_USER = 1.0, 16, 2
# Most tests read raw answers, and expect no interim response even on a busy host.
NEVER = 3600


async def authenticate(_method, headers, _address):
    user, _, secret = headers.get("authorization", "").removeprefix("PVEAPIToken=").partition("@")
    if secret != "pam!test=secret":
        raise ApiError(401, "invalid API token")
    return Caller(user, Role.ADMINISTRATOR)


def start_unit(argv):
    if os.fork() == 0:
        os.setsid()
        try:
            runner.run_pending_task(argv[-1].partition("@")[2].removesuffix(".service"))
        finally:
            os._exit(0)


async def set_interim_interval(params: samples.EchoParameters):
    server.INTERIM_SECONDS = params.count / 1000 or NEVER


def main(folder, descriptor):
    cockpit.FOLDER, runner.SYSTEMD_MARKER, runner.run = folder / "certificates", folder, start_unit
    cockpit.CHECKER = str(folder / "checker")
    files.DURABLE, files.VOLATILE = folder / "durable", folder / "volatile"
    event_log.FOLDER, runtime.FOLDER = folder / "history", folder / "inventory"
    corosync_conf.read_corosync_conf.__defaults__ = (folder / "standalone",) * 2
    server.HEAD_SECONDS = server.ANSWER_SECONDS = application.BODY_SECONDS = TIMEOUT
    server.PER_SOURCE, server.TICKS_PER_CHECK = PER_SOURCE, 1
    server.INTERIM_SECONDS = NEVER
    workers.WORKERS_PER_USER, workers.QUEUE_SECONDS = WORKERS_PER_USER, TIMEOUT
    interval = Route("PUT", "/interval", set_interim_interval, Role.VIEWER, False, {})
    served = application.Application([*load_routes(), *samples.ROUTES, interval], authenticate)
    server.ApiServer(served).run([socket.socket(fileno=descriptor)])


if __name__ == "__main__":
    main(Path(sys.argv[1]), int(sys.argv[2]))
