"""Migration between two nodes, with real containers, SSH and rsync. The CIB is in memory."""

import mmap
import os
import re
import stat
import subprocess
import threading
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack
from dataclasses import replace
from pathlib import Path
from types import SimpleNamespace

import pytest

from agent.__main__ import main
from agent.cluster import local_daemons
from agent.cluster.pacemaker import guard
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.pacemaker.crm_mon import NodeState
from agent.core.caller import Caller, Role, acting_as
from agent.core.errors import TransientError
from agent.core.foreground import run_in_foreground
from agent.core.process import run
from agent.core.wait import wait_until
from agent.guest_model.lxc import query
from agent.guest_model.lxc.model import container_dir
from agent.guests import power, shutdown
from agent.guests.container import definition, driver
from agent.guests.container.migration import departure
from agent.guests.vm import definition as vm_definition
from agent.ownership import names, owner, start_guard
from agent.ownership.claims import write_claim
from agent.ownership.keys import OwnershipClaim, parse_claims
from agent.runtime.dispatch import router, ssh_sessions
from tests.root.agent.guests.container.real_node import (
    DISKS,
    PACKAGE,
    container,
    inside,
    make_name,
    omit_host_features,
    real_node,
)
from tests.root.agent.ha.replication.samples import READ_CONFIGURATION, build_configuration
from tests.unit.agent.cluster.shared import Memory
from tests.unit.agent.own_node import mount

WEB = make_name("moving")
KEY = f"container-{WEB}"


class Cluster:
    """This thread is node1, and `there` runs a function on node2.

    before, after: a function for an operation's name, which runs when node1 calls that.
    """

    def __init__(self, pool):
        self.pool, self.cib, self.before, self.after = pool, Memory(), {}, {}

    def there(self, function, *arguments):
        return self.pool.submit(function, *arguments).result()

    def call(self, operation, request, node=""):
        def receive():
            with acting_as(Caller("admin", Role.ADMINISTRATOR, origin="node1")):
                result = operation(operation.parse_request(request.model_dump(mode="json")))
            return operation.parse_result(operation.dump_result(result))

        if not node:
            return operation(request)
        self.before.get(operation.name, lambda _: None)(receive)
        result = self.there(receive)
        self.after.get(operation.name, lambda: None)()
        return result

    def create(self, options=""):
        container(f"create {WEB} --template tiny --disk 64M --start {options}")
        write_claim(self.cib, KEY, OwnershipClaim("node1", ("1" * 64,), 1))
        inside(WEB, "echo one >/data; echo two >/srv/data")

    @property
    def owner(self):
        return parse_claims(self.cib.texts())[KEY].node


def start_sshd(stack):
    run(["ip", "address", "add", "192.0.2.2/24", "dev", "wire"])
    run(["ip", "link", "set", "wire", "up"])
    ssh_sessions.HOST_KEY.with_suffix("").unlink(missing_ok=True)
    run(
        ["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", ssh_sessions.HOST_KEY.with_suffix("")]
    )
    settings = (PACKAGE / "etc/ssh/sshd_config.d/80-slipway-replication.conf").read_text()
    Path("/etc/ssh/sshd_config").write_text(f"UsePAM yes\nPidFile none\n{settings}")
    # sshd ignores keys below a directory that others can write to.
    mount("tmpfs", "/run", "tmpfs", options="mode=755")
    Path("/run/sshd").mkdir()
    daemon = stack.enter_context(subprocess.Popen(["/usr/sbin/sshd", "-D", "-e"]))
    stack.callback(daemon.terminate)
    wait_until(lambda: run(["ss", "-Hltn"]).stdout, 60, "sshd", pause=0.1)


@pytest.fixture
def cluster(tmp_path_factory, monkeypatch):
    omit_host_features(monkeypatch)
    first, second, nas = map(tmp_path_factory.mktemp, ("node", "node", "nas"))
    with ThreadPoolExecutor(1) as pool, ExitStack() as stack:
        made, remote = Cluster(pool), ExitStack()
        made.there(remote.enter_context, real_node(second, nas, "node2"))
        stack.callback(made.there, remote.close)
        stack.enter_context(real_node(first, nas))
        peer = ("peer", "wire", "netns", str(made.there(threading.get_native_id)))
        run(["ip", "link", "add", "wire", "up", "type", "veth", *peer])
        run(["ip", "address", "add", "192.0.2.1/24", "dev", "wire"])
        Path("/etc/hosts").write_text("192.0.2.2 node2\n")
        made.there(start_sshd, remote)
        online = NodeState("node2", online=True, pending=False, unclean=False, standby=False)
        members = SimpleNamespace(members={"node1", "node2"}, nodes={"node2": online})
        for name in ("texts", "commit"):
            monkeypatch.setattr(Cib, name, staticmethod(getattr(made.cib, name)))
        monkeypatch.setattr(READ_CONFIGURATION, lambda _known: build_configuration(made.cib))
        monkeypatch.setattr(guard, "read_membership", lambda: guard.Membership(1, quorate=True))
        monkeypatch.setattr(router, "call", made.call)
        monkeypatch.setattr(local_daemons, "is_cluster_configured", lambda: True)
        monkeypatch.setattr(departure, "read_migration_members", lambda *_: members)
        for module, name in (
            (departure, "publish"),
            (vm_definition, "publish"),
            (names, "check_guest_limit"),
            (names, "_is_ha_managed"),
            (owner, "check_name_unused_elsewhere"),
            (definition, "find_resource"),
            (power, "find_resource"),
            (start_guard, "authorize_start"),
        ):
            monkeypatch.setattr(module, name, lambda *_: "")
        yield made


def has_nothing():
    return not container_dir(WEB).exists() and not list(DISKS.glob("container-*"))


@pytest.mark.matrix
def test_local_disks_are_copied_and_shared_ones_released(cluster, monkeypatch):
    cluster.create("--volume /srv:64M:nas --volume /var/db:64M:files")
    root = DISKS / f"container-{WEB}"
    (root / "link").symlink_to("/etc")
    (root / "hard").hardlink_to(root / "data")
    os.mkfifo(root / "pipe")
    os.mknod(root / "whiteout", stat.S_IFCHR)
    plan_stop = driver.DRIVER.plan_shutdown
    with (root / "data").open("r+b") as file, mmap.mmap(file.fileno(), 0) as mapped:

        def change_without_new_time(stop):
            before = (root / "data").stat()
            mapped[:3] = b"ONE"
            os.utime(root / "data", ns=(before.st_atime_ns, before.st_mtime_ns))
            inside(WEB, "echo three >/var/db/late")
            stop()

        def plan_changing_stop(*arguments, **options):
            return [replace(*plan_stop(*arguments, **options), guard=change_without_new_time)]

        monkeypatch.setattr(driver.DRIVER, "plan_shutdown", plan_changing_stop)
        container(f"migrate {WEB} node2 --dry-run")
        assert cluster.there(has_nothing)
        container(f"migrate {WEB} node2")
    assert cluster.owner == "node2" and has_nothing()
    assert not list(Path("/var/tmp/containers").iterdir())
    said = cluster.there(inside, WEB, "cat /data /hard /srv/data /var/db/late")
    assert said.split() == ["ONE", "ONE", "two", "three"]
    assert cluster.there((root / "link").readlink) == Path("/etc")
    assert cluster.there((root / "pipe").is_fifo)
    assert cluster.there((root / "whiteout").is_char_device)
    assert cluster.there(ssh_sessions.AUTHORIZED_KEYS.read_text) == ""


def test_a_claim_that_arrives_after_the_source_has_given_up_fails(cluster):
    late = []

    def lose(receive):
        late.append(receive)
        raise TransientError("the connection was lost")

    def claim_late(_receive):
        with pytest.raises(TransientError, match="has just changed the claim"):
            cluster.there(late[0])

    cluster.create()
    cluster.before = {"container.migrate.claim": lose, "container.migrate.cancel": claim_late}
    container(f"migrate {WEB} node2", 1)
    assert cluster.owner == "node1" and inside(WEB, "cat /data") == "one"
    assert cluster.there(has_nothing)


def test_a_lost_reply_does_not_start_the_container_twice(cluster):
    def lose():
        raise TransientError("the connection was lost")

    cluster.create("--storage nas")
    cluster.after = {"container.migrate.claim": lose}
    container(f"migrate {WEB} node2")
    assert cluster.owner == "node2" and has_nothing()
    assert cluster.there(inside, WEB, "cat /data") == "one"


def test_a_refusal_comes_before_the_stop(cluster, capsys):
    cluster.create("--bridge vmbr1")
    container(f"snapshot {WEB} before")
    container(f"migrate {WEB} node2", 1)
    assert "--delete-snapshots" in capsys.readouterr().err
    cluster.there(run, ["ip", "link", "delete", "vmbr1"])
    container(f"migrate {WEB} node2 --delete-snapshots", 1)
    assert "vmbr1 is not a bridge" in capsys.readouterr().err
    assert query.read_state(WEB) == "RUNNING" and cluster.there(has_nothing)


def test_a_container_that_does_not_fit_is_refused_before_the_stop(cluster, capsys):
    cluster.create("--volume /var/db:64M:files")
    cluster.there(lambda: mount("tmpfs", "/var/tmp", "tmpfs", options="size=10m"))
    root = DISKS / f"container-{WEB}"
    (root / "large").write_bytes(os.urandom(12 << 20))
    inside(WEB, "cat /large >/var/db/large")
    for state in ("RUNNING", "STOPPED"):
        for options, size in (("--dry-run", "12"), ("", "12"), ("--storage files", "2[4-9]")):
            container(f"migrate {WEB} node2 {options}", 1)
            sizes = rf"files on node2: .* {size}\.\d MiB are needed, but only 9.5 MiB are free"
            assert re.search(sizes, capsys.readouterr().err)
        assert query.read_state(WEB) == state and cluster.there(has_nothing)
        container(f"stop {WEB}")


def test_a_slow_container_is_killed_only_on_request(cluster, capsys, monkeypatch):
    def read_pid():
        return run(["lxc-info", "--name", WEB, "--pid", "--no-humanize"]).stdout

    monkeypatch.setattr(driver.config, "STOP_TIMEOUT_SECONDS", 1)
    monkeypatch.setattr(shutdown.hypervisor, "list_active_vms", dict)
    cluster.create()
    container(f"stop {WEB}")
    (DISKS / f"container-{WEB}/sbin/init").write_text("#!/bin/sh\nexec sleep 1000\n")
    container(f"start {WEB}")
    before = read_pid()
    for line in ("container stop", "guest stop", "container reboot", "container migrate"):
        assert main([*line.split(), WEB, *(["node2"] if "migrate" in line else [])]) == 1
        said = capsys.readouterr().err
        assert "keeps running" in said and "did not start" not in said
        assert read_pid() == before
    with pytest.raises(shutdown.StillRunningError, match=WEB):
        shutdown.shut_down_local_guests(1, only={KEY}, spared=["container"])
    assert read_pid() == before and cluster.there(has_nothing)
    container(f"reboot {WEB} --force-after-timeout")
    assert read_pid() != before
    container(f"migrate {WEB} node2 --force-after-timeout")
    assert cluster.owner == "node2"


def test_an_init_that_misses_the_first_request_is_asked_again(cluster, monkeypatch):
    monkeypatch.setattr(driver, "REPEAT_SECONDS", 0.5)
    cluster.create()
    container(f"stop {WEB}")
    init = DISKS / f"container-{WEB}/sbin/init"
    init.write_text(init.read_text().replace("'exit 0' PWR", "'trap exit PWR' PWR; : >/ready"))
    container(f"start {WEB}")
    wait_until(init.parent.with_name("ready").exists, 30, "init", pause=0.05)
    container(f"stop {WEB} --timeout 20")


def test_a_command_runs_once_through_ssh(cluster, monkeypatch, capfd):
    cluster.there(container, f"create {WEB} --template tiny --disk 64M --start")
    monkeypatch.setattr(router, "call", lambda x, request, _: cluster.call(x, request, "node2"))
    foreground, statuses = run_in_foreground, []

    def run_twice(argv):
        statuses.extend(foreground(argv) for _ in range(2))
        return statuses[0]

    monkeypatch.setattr("agent.commands.container.sessions.run_in_foreground", run_twice)
    script = 'echo "$0"; cat /etc/hostname; exit 7'
    assert main(["container", "exec", WEB, "--", "/bin/sh", "-c", script, "a 'b' $c"]) == 7
    assert capfd.readouterr().out == f"a 'b' $c\n{WEB}\n" and statuses[1] not in (0, 7)
