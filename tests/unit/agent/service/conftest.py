"""A member named node1 with its real service, in namespaces of the test."""

import datetime
import grp
import hashlib
import json
import signal
import socket
import subprocess
import sys
from contextlib import ExitStack
from pathlib import Path

import pytest

from agent.cluster.pacemaker import corosync_conf
from agent.cluster.trust import authority
from agent.cluster.trust.identity import issue_own_certificate
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import caller, event_log, ports
from agent.core.files import write_atomically
from agent.core.process import run
from agent.runtime.dispatch import protocol
from agent.runtime.tasks import files, runner
from image.tryout.wait import wait_until
from tests.places import TOP
from tests.unit.agent.own_node import own_folders, own_network, stand_in

MEMBERS = {"node1": "127.0.0.1", "node2": "127.0.0.2"}
SERVE = """import pathlib
from agent.runtime.tasks import runner
from tests.unit.agent.service.samples import serve
runner.SYSTEMD_MARKER = pathlib.Path("/run/slipway")
serve({})"""
# Like systemd, this starts the task in a session of its own, with default signal handlers.
SYSTEMCTL = f"""id=${{3#*@}}; cd {TOP}
setsid --fork env --default-signal {sys.executable} -m agent task run "${{id%.service}}" \\
    >/dev/null 2>&1"""


class Service:
    def __init__(self, stack):
        self.ca = authority.CertificateAuthority.create("lab", now())
        self.unix = stack.enter_context(socket.socket(socket.AF_UNIX))
        self.unix.bind(str(protocol.SOCKET))
        self.unix.listen(128)
        protocol.SOCKET.chmod(0o666)
        self.process = None

    def enrol(self, name, folder):
        folder.write(folder.authority, authority.to_pem(self.ca.certificate))
        folder.write(folder.member, name)
        return issue_own_certificate(folder, self.ca, name, ["127.0.0.1"])

    def start(self):
        descriptors = (self.unix.fileno(),)
        argv = [sys.executable, "-c", SERVE.format(*descriptors)]
        self.process = subprocess.Popen(argv, cwd=TOP, pass_fds=descriptors)
        wait_until(is_listening, 120, "the service to listen", where="node1", interval=0.1)

    def stop(self):
        self.process.kill()
        self.process.wait()


def now():
    return datetime.datetime.now(datetime.UTC)


def is_listening():
    return bool(run(["ss", "-Hlnt", f"sport = {ports.OPERATIONS}"]).stdout) or None


def configure_members():
    nodes = [
        {"name": name, "nodeid": number, "addrs": [{"addr": address, "link": 0}]}
        for number, (name, address) in enumerate(MEMBERS.items(), 1)
    ]
    corosync_conf.PATH.write_text("lab")
    cached = corosync_conf.KEPT / f"{hashlib.sha256(b'lab').hexdigest()}.json"
    write_atomically(cached, json.dumps({"cluster_name": "lab", "nodes": nodes}), mode=0o644)


@pytest.fixture(scope="module")
def running_service(tmp_path_factory):
    with ExitStack() as stack:
        stack.enter_context(own_folders(tmp_path_factory.mktemp("memory")))
        stack.enter_context(own_network())
        # The tests send SIGINT, which a test run in the background would ignore.
        before = signal.signal(signal.SIGINT, signal.default_int_handler)
        stack.callback(signal.signal, signal.SIGINT, before)
        run(["ip", "link", "set", "lo", "up"])
        for group in {"slipway-viewers", "slipway-operators", "Domain Admins"}:
            number = max(each.gr_gid for each in grp.getgrall() if each.gr_gid < 60000) + 1
            with open("/etc/group", "a") as groups:
                groups.write(f"{group}:x:{number}:\n")
        stand_in("systemctl", SYSTEMCTL)
        configure_members()
        service = Service(stack)
        service.enrol("node1", ClusterStateDir())
        service.start()
        stack.callback(service.stop)
        yield service


@pytest.fixture
def service(running_service, monkeypatch):
    """The service; this process shares its tasks and its audit log, which begin empty."""
    monkeypatch.setattr(files, "DURABLE", Path("/var/lib/slipway/tasks"))
    monkeypatch.setattr(files, "VOLATILE", Path("/run/slipway/tasks"))
    monkeypatch.setattr(event_log, "FOLDER", Path("/var/lib/slipway/history"))
    monkeypatch.setattr(runner, "SYSTEMD_MARKER", Path("/run/slipway"))
    monkeypatch.setattr(caller, "CGROUP", Path("/dev/null"))
    run(["rm", "-rf", files.DURABLE, event_log.FOLDER, "/var/lib/work", "/var/lib/gate"])
    return running_service
