"""Migrations and drains do not fill the storage of their target."""

import re
from concurrent.futures import ThreadPoolExecutor

import pytest

from tests.cluster.ceph_steps import sh, wait
from tests.cluster.members import running, start_hosts, wait_for_owner

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
SMALL = "--no-kvm --memory 128M --cores 1 --disk 200M --storage small --node node1"
# The answer of a member that runs 0.4.0.
ASK_AS_BEFORE = """from agent.ha.transfers.room import _ask_previous_release as ask
print(ask("node2", "small").free)"""


def refusal(node, line):
    done = node.run(["slipway", *line.split()], check=False)
    assert done.status == 1, done
    return done.stderr


def test_a_migration_keeps_the_reserve_of_its_target(lab, first):
    second = lab.nodes[2]
    start_hosts(lab.nodes.values())
    for node, size in ((first, "300M"), (second, "60M")):
        sh(node, "ip link add vmbr0 up type bridge")
        sh(node, f"mkdir -p /srv/small; mount -t tmpfs -o size={size} tmpfs /srv/small")
    sh(first, "slipway storage create directory small --path /srv/small --nodes node1,node2")
    wait(second, "slipway storage list | grep '^small .*in use'")
    for name in ("a", "b"):
        sh(first, f"slipway vm create {name} {SMALL}; slipway vm nic remove {name} net0")
        sh(first, f"qemu-io -c 'write -P 0x55 0 40M' /srv/small/{name}*.qcow2")
        sh(first, f"slipway vm start {name}")
        wait_for_owner(first, name, "node1")
    said = refusal(first, "maintenance on node1")
    assert re.search(r"2 guests .* 80\.\d MiB are needed, but only 57.0 MiB", said), said
    free = first.run(["env", "PYTHONPATH=/usr/lib/slipway", "python3", "-c", ASK_AS_BEFORE])
    assert int(free.stdout) == 60 << 20

    # Something else takes the room while the disk is copied.
    limit = "[transfers.migration]\nbandwidth-mib = 1\n"
    first.run(["slipway", "config", "apply", "/dev/stdin"], input=limit)
    with ThreadPoolExecutor(1) as pool:
        stopped = pool.submit(refusal, first, "migrate a node2")
        wait(second, "test $(du -sm /srv/small | cut -f1) -gt 2")
        sh(second, "mount -o remount,size=400M /srv/small")
        spare = int(sh(second, "df -m --output=avail /srv/small").split()[1])
        sh(second, f"fallocate --length={spare - 18}M /srv/small/other")
        assert "stopped at the reserve" in stopped.result()
    assert running(first) == ["a", "b"] and sh(second, "ls /srv/small") == "other"
    sh(second, "rm /srv/small/other; mount -o remount,size=60M /srv/small")

    first.run(["slipway", "config", "apply", "/dev/stdin"], input="[transfers]\n")
    sh(first, "slipway migrate a node2")
    for state in ("running", "stopped"):
        for options in ("--dry-run", ""):
            said = refusal(first, f"migrate b node2 {options}")
            assert re.search(r"40\.\d MiB are needed, but only 16\.\d MiB", said), (state, said)
        sh(first, "slipway vm stop b --force")
    sh(second, "mount -o remount,size=100M /srv/small")
    sh(first, "slipway migrate b node2")
