"""Who may come over SSH, and for what: the files that SSH reads, and the guard on the target."""

from __future__ import annotations

import re
from collections.abc import Iterator
from pathlib import Path

import pytest

from agent.core.process import ProcessResult, run
from agent.core.template import TEMPLATES
from agent.ha.replication import ssh_keys
from agent.ha.replication.plan import KNOWN_HOSTS
from tests.unit.agent.own_node import mount, own_folders, stand_in

PACKAGE = TEMPLATES / "package"
GUARD = PACKAGE / ssh_keys.FORCED_COMMAND.lstrip("/")
MEMBERS = {"node1": ("192.0.2.1",), "node2": ("192.0.2.2", "198.51.100.2")}
# As Pacemaker writes it.
TOLD = """<cib><configuration><crm_config>
  <nvpair id="slipway-disks-vm-web-text" name="slipway-disks-vm-web" value="{}"/>
</crm_config></configuration></cib>
"""
KNOWN = {"node1": ("AAA1", "HOST1"), "node2": ("AAA2", "HOST2"), "node9": ("AAA9", "HOST9")}


def test_keys_of_members_open_the_guard_alone() -> None:
    made = ssh_keys.render_ssh_files(KNOWN, MEMBERS, "node1")
    assert made[ssh_keys.AUTHORIZED_KEYS] == (
        'restrict,from="192.0.2.2,198.51.100.2",'
        'command="/usr/lib/slipway/replication-target node2" '
        "ssh-ed25519 AAA2 slipway-node2\n"
    )
    assert made[KNOWN_HOSTS] == "node2 ssh-ed25519 HOST2\n"


def test_ssh_reads_them(tmp_path: Path) -> None:
    run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", tmp_path / "id"])
    key = (tmp_path / "id.pub").read_text().split()[1]
    for path, text in ssh_keys.render_ssh_files({"node2": (key, key)}, MEMBERS, "node1").items():
        (tmp_path / path.name).write_text(text)
    allowed = run(["ssh-keygen", "-l", "-f", tmp_path / ssh_keys.AUTHORIZED_KEYS.name]).stdout
    assert "slipway-node2" in allowed
    assert (
        run(["ssh-keygen", "-F", "node2", "-f", tmp_path / KNOWN_HOSTS.name]).stdout.count(key) == 1
    )


def test_keys_are_told_in_the_cib(tmp_path: Path) -> None:
    host = tmp_path / "host.pub"
    host.write_text("ssh-ed25519 AAAAhost= root@node1\n")
    key = tmp_path / "folder/id"
    text = ssh_keys.ensure_local_keys(key, host)
    assert text == ssh_keys.ensure_local_keys(key, host)
    assert key.stat().st_mode & 0o777 == 0o600
    own, told = ssh_keys.parse_member_keys({"ssh-node1": text, "ssh-node2": "nonsense!"})["node1"]
    assert own in key.with_name("id.pub").read_text() and told == "AAAAhost="


@pytest.fixture
def disks(tmp_path: Path) -> Iterator[None]:
    """node2 replicates these, as all members know."""
    with own_folders(tmp_path):
        cib = Path("/var/lib/pacemaker/cib/cib.xml")
        cib.parent.mkdir(parents=True, exist_ok=True)
        names = ("web", "arrived-here", "container-mail")
        cib.write_text(TOLD.format("node2:" + ",".join(f"rpool/guests/{x}" for x in names)))
        yield


def ask(asked: str, node: str = "node2") -> ProcessResult:
    """Run a command past the guard."""
    return run(["sh", GUARD, node], check=False, env={"SSH_ORIGINAL_COMMAND": asked})


@pytest.mark.parametrize(
    "asked",
    [
        "exit",
        "echo -n",
        "command -v sh",
        "ps -Ao args=",
        "zfs get -H name 'rpool/guests/web'",
        "zfs get -Hpd 1 -t snapshot guid,creation 'rpool/guests/web'",
        "zfs receive -A 'rpool/guests/web'",
        "prune 'rpool/guests/web' 1,2",
        "zpool get -o value -H feature@extensible_dataset 'rpool'",
        " mbuffer  -q -s 128k -m 16M | zfs receive  -s -F 'rpool/guests/web' 2>&1",
        " zfs destroy 'rpool/guests/web'@syncoid_node2_node1_2026-11-28:12:00:00-GMT00:00;"
        "  zfs destroy 'rpool/guests/web'@syncoid_node2_node1_2026-11-28:12:15:00-GMT00:00",
    ],
)
def test_the_guard_lets_syncoid_through(asked: str, disks: None) -> None:
    assert ask(asked).status != 126


def test_disks_of_a_guest_that_has_just_arrived_are_not_written(disks: None) -> None:
    arrived = Path("/run/slipway/taken/arrived-here")
    asked = "mbuffer -q -s 128k -m 16M | zfs receive -s -F 'rpool/guests/arrived-here' 2>&1"
    try:
        run(["sh", GUARD.with_name("end-receiving"), arrived.name])
        done = ask(asked)
        assert done.status == 126 and "rpool/guests/arrived-here is in use" in done.stderr
        assert ask(asked.replace("arrived-here", "web")).status != 126
    finally:
        arrived.unlink(missing_ok=True)


def is_in_use(name: str) -> bool:
    return "is in use" in ask(f"zfs receive -s -F 'rpool/guests/{name}'").stderr


def test_a_container_that_runs_here_is_not_written(disks: None) -> None:
    stand_in("lxc-ls", "echo mail")
    assert is_in_use("container-mail") and not is_in_use("web")
    stand_in("lxc-ls", "echo mailer")
    assert not is_in_use("container-mail")


def test_replicas_of_a_guest_that_has_left_come_at_once(disks: None) -> None:
    """One node restarts after the other: its last copy must not be taken for an accident."""
    mount("overlay", "/usr/lib", "overlay", options=f"lowerdir={PACKAGE}/usr/lib:/usr/lib")
    Path("/etc/corosync/corosync.conf").touch()
    Path("/etc/slipway").mkdir(exist_ok=True)
    Path("/etc/slipway/node.toml").touch()
    run([GUARD.with_name("end-receiving"), "web", "container-mail"])
    machine = "<source dev='/dev/zvol/rpool/guests/web'/>\n"
    run([PACKAGE / "etc/libvirt/hooks/qemu.d/slipway", "web", "release", "end"], input=machine)
    assert not is_in_use("web") and is_in_use("container-mail")
    hooks = (PACKAGE / "usr/share/lxc/config/common.conf.d/50-slipway.conf").read_text()
    run(re.findall("lxc.hook.stop = (.*)", hooks), env={"LXC_NAME": "mail"})
    assert not is_in_use("container-mail")


@pytest.mark.parametrize(
    "asked",
    [
        "",
        # Options of syncoid's own programs that read, write and destroy elsewhere.
        "mbuffer -q -o /etc/passwd",
        "mbuffer -q -s 128k -m 16M -i /etc/shadow | zfs receive -s -F 'rpool/guests/web'",
        "zfs destroy -r 'rpool/guests/web'",
        "zfs destroy 'rpool/guests/web'@before-the-update",
        "zfs receive -o mountpoint=/etc -s -F 'rpool/guests/web'",
        "zfs receive -o sharenfs=on -s -F 'rpool/guests/web'",
        "zfs rollback -r 'rpool/guests/web'@x",
        "prune 'rpool/guests/web' *",
        "sh",
        "reboot",
        "zfs get all; sh",
        "zfs get all | sh",
        "zfs get all && sh",
        "zfs get $(reboot)",
        "zfs get `reboot`",
        "zfs get all > /etc/passwd",
        "zfs get all\nreboot",
        "zfs send rpool/guests/web",
        "zfs set mountpoint=/ rpool",
        "command -v sh & reboot",
    ],
)
def test_the_guard_lets_nothing_else_through(asked: str, disks: None) -> None:
    done = ask(asked)
    assert done.status == 126 and "this key is for replication" in done.stderr


@pytest.mark.parametrize(
    ("node", "dataset"),
    [("node2", "rpool/guests/mail"), ("node3", "rpool/guests/web"), ("node2", "rpool")],
)
def test_only_disks_that_the_node_replicates_are_written(
    node: str, dataset: str, disks: None
) -> None:
    # It waits a while for Pacemaker's file.
    stand_in("sleep", "")
    done = ask(f"zfs receive -s -F '{dataset}'", node)
    assert done.status == 126 and f"{node} replicates no disk {dataset}" in done.stderr
    both = f"zfs destroy 'rpool/guests/web'@syncoid_a; zfs destroy '{dataset}'@syncoid_a"
    assert dataset == "rpool/guests/web" or ask(both).status == 126


def test_files_follow_the_members_and_are_roots_alone(tmp_path: Path) -> None:
    path = tmp_path / "authorized_keys"
    for text in ("one", "two"):
        ssh_keys.write_changed_files({path: text})
        assert (path.read_text(), path.stat().st_mode & 0o777) == (text, 0o600)
