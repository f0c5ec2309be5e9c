"""The tutorial's commands, taken from its page, with the laboratory's addresses.

The test runner has built the ISO, which is step 1. Nodes in namespaces stand in for the installed
servers, and get their kit from the prepared ISOs. A bind mount stands in for NFS, and the
VM's CPU is emulated.
"""

import re
import shutil
import subprocess
import tomllib
from contextlib import ExitStack

import pytest

from agent.cluster.pacemaker.fencing import choose_timeouts
from agent.core.process import run
from agent.guests.images.transfer import name_source_image
from image.serve.paths import OUT
from image.tryout.wait import wait_until
from tests.cluster import guests, members
from tests.cluster.laboratory import finish, wait_online
from tests.cluster.watchdog import watchdog
from tests.guest_image import build_guest_image
from tests.lab.login import ssh_to_guest
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

PAGE = re.sub(r"192\.0\.2\.1?(\d)\b", r"10.99.0.\1", (TOP / "docs/tutorial.md").read_text())
PAGE = PAGE.replace("vm create web", "vm create web --no-kvm")
BLOCKS = re.findall(r"(?ms)^```\w*\n(.*?)^```", PAGE.partition("## 2.")[2])
WORKSTATION = f'slipway() {{ PYTHONPATH={TOP} python3 -m image.administrator "$@"; }}\n'


@pytest.fixture
def servers(lab):
    with ExitStack() as stack:
        export, nas = lab.folder / "export", f"{lab.name}-nas"
        export.mkdir()
        run(["mount", "-t", "tmpfs", "-o", "size=40G,mode=755", "10.99.0.9:/export/guests", export])
        stack.callback(run, ["umount", "--lazy", export])
        lab.switch.plug(nas, 9)
        stack.callback(lab.switch.unplug, nas, 9)
        listen = ["ip", "netns", "exec", nas, "python3", "-m", "http.server", "2049"]
        stack.callback(stack.enter_context(subprocess.Popen(listen, cwd=export)).terminate)
        nodes = [lab.blank(number, guests=True) for number in (1, 2, 3)]
        for node in nodes:
            run(["mount", "--mkdir", "--bind", export, node.root / "srv/export"])
            helper = node.root / "usr/sbin/mount.nfs"
            helper.write_text('#!/bin/sh\nexec mount --bind /srv/export "$2"\n')
            node.boot()
            guests.start_bridge(node)
            stack.enter_context(watchdog(node, choose_timeouts(3).watchdog))
        yield nodes


def prepare_isos(blocks, folder):
    def follow():
        return run(["env", "-C", folder, "sh", "-ec", WORKSTATION + next(blocks)], timeout=600)

    folder.mkdir()
    (folder / "out").symlink_to(OUT)
    follow()
    for number in (1, 2, 3):
        path = folder / f"node{number}.toml"
        text = path.read_text().replace("node1.", f"node{number}.")
        text = text.replace("192.0.2.10", f"10.99.0.{number}").replace("192.0.2.1", "10.99.0.254")
        path.write_text(text.replace("correct horse battery", "another long password"))
    assert follow().stdout.count("the answer file is valid") == 3
    follow()


def read_kit(iso):
    answer = run(["bsdtar", "-xOf", iso, "slipway/answer.toml"]).stdout
    return tomllib.loads(answer)["cluster"]["kit"]


def prepare_first_guest(node):
    """Provide the cloud image, a DHCP server and the user's key."""
    shutil.copy(build_guest_image(), node.root / "var/tmp/cloud.qcow2")
    name = name_source_image("debian/13")
    node.run(["slipway", "image", "upload", "/var/tmp/cloud.qcow2", "--name", name])
    listen = [f"--interface={guests.BRIDGE}", "--bind-interfaces", "--port=0"]
    node.run(["dnsmasq", *listen, f"--dhcp-range={guests.LEASES}"])
    node.run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", "/root/key"])


def test_the_tutorial(lab, servers):
    blocks, folder, (first, second, _) = iter(BLOCKS), lab.folder / "workstation", servers

    def follow(check=True):
        return first.run(
            ["sh", "-ec", f"cd /root\n{next(blocks)}"], check=check, timeout=900
        ).stdout

    def wait(condition):
        wait_until(lambda: condition() or None, 600, condition.__name__, where="web", interval=3)

    def can_log_in():
        found = members.read_json(first, "vm", "show", "web")["addresses"]
        argv = found and [*ssh_to_guest("/root/key", f"admin@{found[0]}"), "true"]
        return found and first.run(argv, check=False).status == 0

    def is_listed_as_started():
        return re.search(r"web +started +node1", first.run(["slipway", "ha", "list"]).stdout)

    def has_failed_over():
        guest = members.read_json(first, "ha", "show", "web")
        return guest["state"] == "started" and guest["node"] != second.name

    prepare_isos(blocks, folder)
    agents = [lab.start_agent(node, read_kit(folder / f"{node.name}.iso")) for node in servers]
    for agent, node in zip(agents, servers, strict=True):
        finish(agent, node)
    members.start_hosts(servers)
    status = follow()
    assert [line for line in next(blocks).splitlines() if line not in status] == []
    follow()
    prepare_first_guest(first)
    assert "running on node1" in follow()
    wait(can_log_in)
    assert "web" in follow()
    wait(is_listed_as_started)
    follow()
    assert members.running(second) == ["web"]
    second.power_off()
    wait(has_failed_over)
    report = follow(check=False)
    assert "node2" in report and "quorum" in report
    second.boot()
    lab.form([second])
    wait_online(first, {node.name for node in servers})
    assert has_failed_over()
    assert re.search(r"nightly .* ok$", follow(), re.MULTILINE)
    assert list(blocks) == []
