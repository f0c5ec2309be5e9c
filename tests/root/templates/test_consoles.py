"""Only administrators connect to a VM's console: real nftables, in a network of the test's own."""

import socket
from pathlib import Path

from agent.core.process import run
from agent.core.template import TEMPLATES
from tests.unit.agent.own_node import mount, own_folders, own_network, stand_in

GUARD = TEMPLATES / "package/usr/lib/slipway/guard-consoles"
USERS = {"viewer": 2001, "chief": 2002, "manager": 2003}


def connects(uid, port):
    user = ["setpriv", f"--reuid={uid}", "--regid=100", "--clear-groups"]
    return run([*user, "bash", "-c", f": </dev/tcp/127.0.0.1/{port}"], check=False).status == 0


def test_a_viewer_cannot_open_a_console(tmp_path):
    with own_folders(tmp_path), own_network():
        mount("tmpfs", "/run", "tmpfs")
        run(["ip", "link", "set", "lo", "up"])
        for name, uid in USERS.items():
            run(["useradd", "--uid", str(uid), "--no-create-home", "--no-log-init", name])
            Path(f"/run/user/{uid}").mkdir(parents=True)
        run(["usermod", "--append", "--groups", "libvirt", "manager"])
        stand_in("sudo", '[ "$4" = chief ]')
        with socket.create_server(("127.0.0.1", 5900)), socket.create_server(("127.0.0.1", 9090)):
            assert connects(USERS["viewer"], 5900)
            run([GUARD])
            allowed = {name for name, uid in (USERS | {"root": 0}).items() if connects(uid, 5900)}
            assert allowed == {"root", "chief", "manager"}
            assert connects(USERS["viewer"], 9090)
            # The next login takes the right from a former administrator.
            stand_in("sudo", "false")
            run([GUARD])
            assert not connects(USERS["chief"], 5900)
