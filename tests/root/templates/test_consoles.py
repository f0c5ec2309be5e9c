"""Who may connect to the local ports: real nftables, in a network of the test's own."""

import pwd
import socket
from contextlib import ExitStack
from pathlib import Path

from agent.cluster.network import tunnel
from agent.cluster.previous_release import channels
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core import ports
from agent.core.process import run
from agent.core.template import TEMPLATES
from tests.unit.agent.own_node import mount, own_folders, own_network, stand_in

GUARD = TEMPLATES / "package/usr/lib/slipway/guard-consoles"
USERS = {"viewer": 2001, "chief": 2002, "manager": 2003}


def connects(uid, port, host="127.0.0.1"):
    user = ["setpriv", f"--reuid={uid}", "--regid=100", "--clear-groups"]
    return run([*user, "bash", "-c", f": </dev/tcp/{host}/{port}"], check=False).status == 0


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


def test_only_root_reaches_the_reports_and_the_tunnel(tmp_path):
    with own_folders(tmp_path), own_network(), ExitStack() as stack:
        mount("tmpfs", "/run", "tmpfs")
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "link", "add", "vmbr0", "up", "type", "bridge"])
        run(["ip", "address", "add", "192.0.2.1/24", "dev", "vmbr0"])
        rules = tunnel.render_configurations((), ClusterStateDir())[tunnel.REDIRECT]
        run(["nft", "--file", "-"], input=rules)
        targets = [(ports.OVERVIEW, "127.0.0.1"), (ports.TEMPLATES, "127.0.0.1")]
        for port, host in targets:
            stack.enter_context(socket.create_server((host, port)))
        for _, port, local in (*tunnel.PORTS, *channels.TUNNELS):
            stack.enter_context(socket.create_server(("127.0.0.1", local)))
            stack.enter_context(socket.create_server(("::1", local), family=socket.AF_INET6))
            targets += [(local, "127.0.0.1"), (local, "::1"), (port, "192.0.2.2")]
        assert all(connects(USERS["viewer"], *each) for each in targets)
        run([GUARD])
        assert not any(connects(USERS["viewer"], *each) for each in targets)
        assert all(connects(0, *each) for each in targets)
        # This is how other members' requests arrive.
        assert connects(pwd.getpwnam("stunnel4").pw_uid, ports.OVERVIEW)
        apt = pwd.getpwnam("_apt").pw_uid
        assert connects(apt, ports.TEMPLATES, "192.0.2.2")
        assert not connects(apt, ports.OVERVIEW, "192.0.2.2")
