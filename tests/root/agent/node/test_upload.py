"""Files are written through a real libvirt, whatever pools it has."""

import os
from pathlib import Path

from agent.core.process import run
from agent.node import hypervisor
from agent.node.upload import write_file_via_libvirt
from tests.unit.agent.own_node import btrfs, libvirt, own_folders, own_network


def test_a_file_is_replaced_for_root_alone_and_no_pool_is_left(tmp_path):
    path = Path("/var/lib/libvirt/swtpm/a b/tpm2/state")
    with own_folders(tmp_path), own_network(), libvirt():
        write_file_via_libvirt(hypervisor.SYSTEM_URI, path, long := os.urandom(540_672))
        assert path.read_bytes() == long and hypervisor.read_pool_states() == {}
        # virt-install and Cockpit make pools for folders that they use.
        run(["virsh", "pool-define-as", "theirs", "dir", "--target", path.parent])
        for active in (False, True):
            write_file_via_libvirt(hypervisor.SYSTEM_URI, path, short := os.urandom(100))
            assert path.read_bytes() == short and hypervisor.read_pool_states() == {
                "theirs": active
            }
            run(["virsh", "pool-start", "theirs"], check=False)
        assert (path.stat().st_uid, path.stat().st_mode & 0o777) == (0, 0o600)


def test_on_btrfs_the_file_and_its_folder_keep_their_checksums(tmp_path):
    root, path = Path("/var/lib/btrfs"), Path("/var/lib/btrfs/nvram/web_VARS.fd")
    with own_folders(tmp_path), own_network(), libvirt():
        root.mkdir()
        with btrfs(root):
            write_file_via_libvirt(hypervisor.SYSTEM_URI, path, b"variables")
            attributes = run(["lsattr", "-dl", path, path.parent]).stdout
    assert path.name in attributes and "No_COW" not in attributes
