"""What destroys something proves first that it is the right thing: nothing does it on its own way.

Commands that destroy are planned with `destructive_command`, with preconditions, or are the undo of
`plan_create_with_undo`, which deletes only what it has created.
Other places are named here, with what proves them.
"""

from __future__ import annotations

import ast
import re

from tests.places import TOP
from tests.unit.virsh_calls import drop_connection

# The words that such a command begins with.
DESTROYING = re.compile(
    r"(lvremove|vgremove|pvremove|pvcreate|vgrename|wipefs --all|blkdiscard|sfdisk|mkswap"
    r"|mkfs[.a-z0-9]*"
    r"|zfs (destroy|rollback|receive)|zpool (create|destroy|labelclear)|btrfs subvolume delete"
    r"|mdadm --(create|zero-superblock)|virsh (vol-delete|undefine|vol-wipe)|rm|shred|dd)\b"
)
DESTROYING_CALLS = {"rmtree", "delete_files", "undefine_vm"}
SAFE = {"destructive_command", "plan_create_with_undo"}
# Where else something is destroyed, and what proves that it is the right thing.
PROVEN = {
    "agent/storage/ceph/blocklist.py": "`rm` removes an entry of the blocklist",
    "agent/storage/ceph/crashes.py": "a dump that the manager writes at each start",
    "agent/storage/ceph/databases.py": "`create_partition` checks the disk again, and only appends",
    "agent/storage/ceph/disks.py": (
        "reads the table; `_partition` proves the disk before it is erased"
    ),
    "agent/storage/ceph/monitors.py": "an unfinished store, and the retired one before the last",
    "agent/storage/ceph/osds.py": "an OSD's directory, which can be created again from its disk",
    "agent/cluster/previous_release/csync2.py": "its configuration and key, which are derived",
    "agent/cluster/trust/state_dir.py": "the folder is Slipway's own, and not in use",
    "agent/core/command_plan.py": "`delete_tree_argv` is the words alone",
    "agent/core/file_calls.py": "`delete_files` is the words alone",
    "agent/node/vm_calls.py": "`undefine_vm` is the words alone",
    "agent/guests/vm/snapshots/files.py": "the work directory of the holder of the VM's lock",
    "agent/ownership/sync.py": "an HA-managed VM with the UUID of its copy; it is archived first",
    "agent/runtime/dispatch/ssh_sessions.py": "the script of a session deletes itself",
    "agent/lifecycle/first_boot/steps/secrets.py": "the folder is Slipway's own",
    "agent/backup/repository/verification.py": "its own copies, once nothing is damaged",
    "agent/backup/schedule.py": "units with Slipway's name",
    "agent/guests/container/migration/leftovers.py": "the files of an SSH session",
    "agent/guests/container/copying.py": "the marker of a copy, which is Slipway's own",
    "agent/ha/plan.py": "every member, or the migration's target, has the definition",
    "agent/ha/transaction.py": "temporary files with the name of this run",
    "agent/ha/replication/align.py": "an interrupted transfer, which no guest can use",
    "agent/ha/replication/plan.py": "units with Slipway's name",
    "agent/ha/replication/snapshots.py": "a snapshot of syncoid that no target needs",
    "agent/guests/vm/removal.py": "a stopped VM by its UUID, and firmware state that no other has",
    "agent/guests/vm/renaming.py": "UEFI variables, once the VM uses their copy",
    "agent/network/node/trial.py": "the profile of a deleted interface, once that is confirmed",
    "agent/node/boot/fallback_menu.py": "the folder of an old system on an ESP",
    "agent/node/disk/wipe.py": "its callers prove the disk",
    "agent/node/disk/execute.py": "`slipway disk` proves the disk before each action",
    "agent/node/disk/query.py": "reads the table",
    "agent/node/disk/install_marker.py": "only the mark's own partition gets another name",
    "agent/storage/images.py": "a volume that has the name of an unfinished one",
    "agent/storage/states.py": "files that are generated when a storage is connected",
    "agent/storage/volumes/btrfs.py": "`_delete_argv` is the words alone",
    "agent/storage/volumes/ext4_images.py": "mkfs formats an image that was just created",
    "agent/storage/volumes/lvm.py": "a volume that was just made; a snapshot that a person names",
    "agent/storage/volumes/network.py": "`_delete_argv` is the words alone",
    "agent/storage/volumes/raw_files.py": "an unfinished copy; a snapshot that a person names",
    "agent/storage/volumes/zfs.py": "a snapshot that a user names; callers add the preconditions",
    "agent/lifecycle/upgrade/rollback.py": "files that a rollback replaced more than a week ago",
    "agent/lifecycle/upgrade/releases.py": "a copy of a release, which members fetch",
    "agent/lifecycle/upgrade/restore.py": (
        "files of packages that it has set aside itself, on a full disk"
    ),
    "agent/node/web_certificate/operations.py": "files with Slipway's name",
    "installer/execute/storage/filesystems.py": "the executor proves all disks before each action",
    "installer/execute/storage/lvm.py": "the executor proves all disks before each action",
    "installer/execute/storage/raid.py": "the executor proves all disks before each action",
    "installer/execute/storage/preflight.py": "a pool on files that were made for it",
    "installer/execute/storage/zfs.py": "the executor proves all disks before each action",
}
# Steps that run a function, with an undo that `Command.mine` or `Command.makes` proves.
PROVEN_UNDOS = [
    ("agent/guests/vm/definition.py", "undefine_vm"),
    ("agent/guests/vm/migration/allocation.py", "virsh vol-delete"),
]


class Calls(ast.NodeVisitor):
    """Finds commands that destroy, outside of what proves them."""

    def __init__(self):
        self.found = []
        self.safe = 0

    def visit_Call(self, node):
        name = getattr(node.func, "id", getattr(node.func, "attr", ""))
        self.safe += name in SAFE
        if not self.safe:
            program = [ast.Constant("virsh")] if name == "make_vm_argv" else []
            self.look(node, [*program, *node.args])
            if name in DESTROYING_CALLS:
                self.found.append((node.lineno, name))
        self.generic_visit(node)
        self.safe -= name in SAFE

    def visit_List(self, node):
        if not self.safe:
            self.look(node, node.elts)
        self.generic_visit(node)

    visit_Tuple = visit_List

    def look(self, node, items):
        words = [x.value for x in drop_connection(items)[:3] if isinstance(x, ast.Constant)]
        text = " ".join(map(str, words))
        if match := DESTROYING.match(text):
            self.found.append((node.lineno, match[0]))


def places():
    for program in ("agent", "installer"):
        for path in sorted((TOP / program).rglob("*.py")):
            calls = Calls()
            calls.visit(ast.parse(path.read_text()))
            for line, what in calls.found:
                yield str(path.relative_to(TOP)), line, what


def test_nobody_else_destroys_anything():
    found = list(places())
    others = [each for each in found if each[0] not in PROVEN]
    assert [(path, what) for path, _, what in others] == PROVEN_UNDOS, others
    assert set(PROVEN) <= {path for path, _, _ in found}, "a line of PROVEN is not needed any more"
