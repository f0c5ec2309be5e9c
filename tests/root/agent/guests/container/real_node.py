"""Nodes for tests with real containers: LXC, btrfs, loop devices, rsync and SSH.

A node is a thread's own view of the folders and the network. Its storage `nas` is declared as NFS.
"""

import hashlib
import os
import re
import shutil
import sys
import tarfile
from contextlib import contextmanager
from pathlib import Path

from agent.__main__ import main
from agent.core.process import run
from agent.guest_model.lxc import config as lxc
from agent.guests.templates.store import STORE_DIR
from agent.node import config
from agent.node.storage import MOUNTS, Directory
from agent.storage import registry
from agent.storage.model import Nfs
from tests.places import TOP
from tests.unit.agent.own_node import MS_BIND, btrfs, mount, own_folders, own_network, stand_in

DISKS = Path("/var/lib/libvirt/guests")
SETTINGS = f"""fqdn = "node1.example.org"
[storage]
kind = "directory"
path = "{DISKS}"
[boot]
esps = []
kernel_parameters = []
"""
INIT = "#!/bin/sh\ntrap 'exit 0' PWR\nwhile :; do sleep 1000 & wait; done\n"
PACKAGE = TOP / "config-templates/package"
SLIPWAY = f'#!/bin/sh\nPYTHONPATH={TOP} exec {sys.executable} -m agent "$@"\n'


@contextmanager
def real_node(memory, nas, name="node1"):
    """memory: an empty folder; nas: the folder that nodes share."""
    (memory / "folders").mkdir()
    with own_folders(memory / "folders", name), own_network():
        with room_for_containers(memory, memory / "folders"):
            add_nas(nas)
            yield


@contextmanager
def room_for_containers(memory, layers):
    """Give a node hooks, bridges, the template `tiny`, and btrfs. layers: that of `own_folders`."""
    install_hooks(layers)
    config.PATH.parent.mkdir(exist_ok=True)
    config.PATH.write_text(SETTINGS)
    Path("/etc/subuid").write_text("root:1000000000:65537\n")
    shutil.copy("/etc/subuid", "/etc/subgid")
    add_template(memory / "root")
    for bridge in ("vmbr0", "vmbr1"):
        run(["ip", "link", "add", bridge, "up", "type", "bridge"])
    mount("sysfs", memory / "root", "sysfs")
    mount(str(memory / "root/class"), "/sys/class", flags=MS_BIND)
    mount(str(memory / "root/devices"), "/sys/devices", flags=MS_BIND)
    disks = memory / "disks"
    disks.mkdir()
    with btrfs(disks, 1 << 30):
        DISKS.mkdir()
        mount(str(disks), DISKS, flags=MS_BIND)
        try:
            yield
        finally:
            for each in run(["lxc-ls", "--active", "-1"]).stdout.split():
                run(["lxc-stop", "--kill", "--name", each], check=False)
            run(["umount", "--lazy", DISKS])


def add_nas(folder):
    registry.save("nas", Nfs(server="nas.example.org", export="/guests"), "")
    (MOUNTS / "nas").mkdir(parents=True)
    mount(str(folder), MOUNTS / "nas", flags=MS_BIND)
    registry.save("files", Directory(path=Path("/var/tmp")), "")


def install_hooks(memory):
    for number, folder in enumerate(("/usr/lib", "/usr/bin", "/var/log")):
        upper, work = memory / f"hooks{number}", memory / f"hooks{number}.work"
        upper.mkdir()
        work.mkdir()
        layers = f"lowerdir={folder},upperdir={upper},workdir={work}"
        mount("overlay", folder, "overlay", options=layers)
    shutil.copytree(PACKAGE / "usr/lib/slipway", "/usr/lib/slipway", dirs_exist_ok=True)
    Path("/usr/bin/slipway").write_text(SLIPWAY)
    Path("/usr/bin/slipway").chmod(0o755)
    # Process 1 is not this node's.
    stand_in(
        "nsenter",
        f'case $1 in --net=*) exec {shutil.which("nsenter")} "$@" ;; esac\nshift 3; exec "$@"',
    )
    stand_in("systemctl", "true")


def add_template(root):
    """A template with a shell and a few programs."""
    programs = [f"/bin/{name}" for name in ("sh", "sleep", "cat")]
    for path in {*programs, *re.findall(r"(/\S+) \(0x", run(["ldd", *programs]).stdout)}:
        (root / path[1:]).parent.mkdir(parents=True, exist_ok=True)
        shutil.copy(path, root / path[1:])
    for folder in ("dev", "etc", "proc", "sbin", "srv", "sys"):
        (root / folder).mkdir()
    (root / "sbin/init").write_text(INIT)
    (root / "sbin/init").chmod(0o755)
    (root / "etc/shadow").write_text("root:*:20000:0:99999:7:::\nnobody:*:20000::::::\n")
    (root / "srv/shipped").write_text("from the template")
    STORE_DIR.mkdir(parents=True)
    with tarfile.open(STORE_DIR / "tiny.tar", "w") as archive:
        archive.add(root, ".")
    digest = hashlib.sha256((STORE_DIR / "tiny.tar").read_bytes()).hexdigest()
    (STORE_DIR / "SHA256SUMS").write_text(f"{digest}  tiny.tar\n")


def omit_host_features(monkeypatch):
    """The host may lack AppArmor and the controllers of cgroup v2."""
    render = lxc.render_config

    def without(*arguments):
        return re.sub(r"(?m)^lxc\.(cgroup2\.|apparmor\.profile).*\n", "", render(*arguments))

    monkeypatch.setattr(lxc, "render_config", without)


def make_name(word):
    """LXC names cgroups after containers, and those are the host's."""
    return f"{word}{os.getpid()}"


def container(line, status=0):
    seen = main(["container", *line.split()])
    assert seen == status, (line, [log.read_text() for log in Path("/var/log/lxc").glob("*")])


def inside(name, script):
    return run(["lxc-attach", "--name", name, "--", "/bin/sh", "-c", script]).stdout.strip()
