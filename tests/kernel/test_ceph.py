"""The kernel's clients of RBD and CephFS, on two nodes."""

from pathlib import Path

import pytest

from tests.kernel import KERNEL
from tests.kernel.inside import on_node2
from tests.kernel.node import add_storage, sh, slipway
from tests.root.agent.guests.container.real_node import inside

pytestmark = [*KERNEL, pytest.mark.matrix]
HOME, FILES = "/var/lib/lxc/moving", "/var/lib/slipway/storages/cephfs"


def test_a_container_on_rbd_restarts_is_snapshotted_and_starts_on_another_node():
    add_storage("rbd")
    slipway("container create moving --template tiny --disk 64M --storage rbd --start")
    assert "/dev/rbd" in inside("moving", "cat /proc/mounts")
    inside("moving", "echo first >/srv/state")
    for line in ("stop moving --force", "start moving"):
        slipway(f"container {line}")
    assert inside("moving", "cat /srv/state") == "first"

    inside("moving", "echo second >/srv/state")
    slipway("container snapshot moving before")
    inside("moving", "echo third >/srv/state")
    for line in ("stop moving --force", "rollback moving before", "start moving"):
        slipway(f"container {line}")
    assert inside("moving", "cat /srv/state; echo fourth >/srv/state") == "second"
    slipway("container stop moving --force")
    assert not list(Path("/sys/bus/rbd/devices").iterdir())

    # The VMs form no cluster, which would hand the definition over.
    definition = sh(f"tar --create --gzip {HOME} | base64 --wrap=0")
    on_node2(add_storage, "rbd")
    on_node2(sh, f"echo {definition} | base64 --decode | tar --extract --gzip --directory /")
    on_node2(slipway, "container start moving")
    assert on_node2(inside, "moving", "cat /srv/state") == "fourth"
    on_node2(slipway, "container stop moving --force")
    slipway("container delete moving")


def test_containers_on_two_nodes_share_a_directory_on_cephfs():
    create = "container create sharing --template tiny --disk 64M --start"
    create += f" --bind {FILES}/shared:/srv"
    add_storage("cephfs")
    assert sh(f"mkdir {FILES}/shared; findmnt --noheadings --output FSTYPE {FILES}") == "ceph"
    sh(f"chown 1000000000:1000000000 {FILES}/shared")
    slipway(create)
    inside("sharing", "echo from node1 >/srv/note")
    on_node2(add_storage, "cephfs")
    assert on_node2(sh, f"cat {FILES}/shared/note") == "from node1"
    on_node2(slipway, create)
    on_node2(inside, "sharing", "echo from node2 >>/srv/note")
    assert inside("sharing", "cat /srv/note") == "from node1\nfrom node2"
    on_node2(slipway, "container stop sharing --force")
    for line in ("stop sharing --force", "delete sharing"):
        slipway(f"container {line}")
