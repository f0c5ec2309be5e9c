"""Only administrators use libvirt's read-only socket: real libvirt, polkit and D-Bus."""

import shutil
import subprocess
from contextlib import ExitStack
from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES
from image.tryout.wait import wait_until
from tests.unit.agent.own_node import mount, own_folders, own_network

RULES = TEMPLATES / "package/usr/share/polkit-1/rules.d/60-slipway-libvirt.rules"
GROUPS = {"visitor": "users", "chief": "sudo", "manager": "libvirt"}
# The socket is guarded before a driver is chosen, and this driver needs no QEMU.
URI = "test+unix:///default?socket=/run/libvirt/libvirt-sock-ro"
LOOK = ("virsh", "--readonly", "--connect", URI, "dumpxml", "test")


def start(stack, argv, probe):
    daemon = stack.enter_context(subprocess.Popen(argv, stderr=subprocess.DEVNULL))
    stack.callback(daemon.terminate)
    wait_until(
        lambda: run(probe, check=False).status == 0 or None, 30, "it", where=argv[0], interval=0.1
    )


def ping(name):
    method = "org.freedesktop.DBus.Introspectable.Introspect"
    return "dbus-send", "--system", "--print-reply", f"--dest={name}", "/", method


def test_only_administrators_read_definitions(tmp_path):
    with own_folders(tmp_path), own_network(), ExitStack() as stack:
        mount("tmpfs", "/run", "tmpfs")
        for folder in ("dbus", *(f"systemd/{x}" for x in ("seats", "sessions", "users"))):
            Path("/run", folder).mkdir(parents=True)
        for name, group in GROUPS.items():
            run(["useradd", "--no-create-home", "--no-log-init", "--groups", group, name])
        shutil.copy(RULES, "/etc/polkit-1/rules.d")
        run(["dbus-uuidgen", "--ensure"])
        bus = ["dbus-daemon", "--system", "--nofork", "--nopidfile"]
        start(stack, bus, ping("org.freedesktop.DBus"))
        polkit = ["/usr/lib/polkit-1/polkitd", "--no-debug"]
        start(stack, polkit, ping("org.freedesktop.PolicyKit1"))
        start(stack, ["libvirtd"], LOOK)
        seen = {x: run(["runuser", "-u", x, "--", *LOOK], check=False) for x in GROUPS}
        assert {name for name, done in seen.items() if done.stdout.strip()} == {"chief", "manager"}
        assert "access denied by policy" in seen["visitor"].stderr
