"""Single files and whole disks are read from backups without a restore."""

import os
import re
import subprocess

import pytest

from agent.backup.transfer import single_files
from agent.core.errors import SlipwayError
from agent.core.process import run
from tests.places import TOP
from tests.unit.agent.backup.transfer.guests import (
    DISK,
    MIB,
    back_up,
    extract,
    list_files,
    make_disk,
)
from tests.unit.agent.backup.vms import IMAGES
from tests.unit.agent.own_node import define

pytestmark = pytest.mark.usefixtures("node", "vault")


def test_a_file_is_read_from_a_partition(tmp_path):
    (tree := tmp_path / "tree/etc").mkdir(parents=True)
    (tree / "a (b) c").write_bytes(content := os.urandom(5 * MIB + 3))
    run(["truncate", "--size=20M", disk := IMAGES / "system"])
    run(["sfdisk", disk], input="label: gpt\nsize=1MiB\nsize=16MiB\n")
    run(["mkfs.ext4", "-q", "-E", f"offset={2 * MIB}", "-d", tree.parent, disk, "16M"])
    define("web", make_disk("web", "vda", "raw", MIB) + DISK.format("raw", disk, "vdb", ""))
    back_up("web")

    assert list_files("web", "/") == ("vda/", "vdb/", "vdb1/", "vdb2/")
    assert list_files("web", "vdb2/etc/") == ("a (b) c",)
    extract("web", "/vdb2/etc/a (b) c", output := tmp_path / "output")
    assert output.read_bytes() == content and output.stat().st_mode & 0o777 == 0o600
    with pytest.raises(SlipwayError, match="the file exists"):
        extract("web", "/vdb2/etc/other", output)
    assert output.read_bytes() == content
    with pytest.raises(SlipwayError, match="not found"):
        extract("web", "/vdb2/etc/other", tmp_path / "other")
    assert not (tmp_path / "other").exists()
    with pytest.raises(SlipwayError, match="unknown file system"):
        list_files("web", "/vdb1")


def test_the_parser_has_no_privileges():
    script = "grep -E '^(Uid|CapEff|NoNewPrivs)' /proc/self/status; ip -brief link show up"
    said = run([*single_files.UNPRIVILEGED, "sh", "-c", script]).stdout.split()
    assert said == [
        "Uid:",
        *[str(single_files.PARSER_ID)] * 4,
        "CapEff:",
        "0" * 16,
        "NoNewPrivs:",
        "1",
    ]


def test_the_manual_rebuilds_a_disk_with_restic_alone(vault, tmp_path):
    define("web", make_disk("web", "vda", "qcow2", 1032 * MIB + 512, 0, 33, 37, 1029, 1032))
    back_up("web")
    page = (TOP / "docs/backup-data.md").read_text()
    script = re.search(r"## Rebuild a disk with restic alone.*?```sh\n(.*?)```", page, re.S)[1]
    (snapshot,) = vault.query("snapshots")
    variables = {**vault.environment(), "RESTIC_REPOSITORY": vault.address}
    variables["RESTIC_CACHE_DIR"] = str(tmp_path / "cache")
    run(
        ["sh", "-ec", script.replace("SNAPSHOT", snapshot["short_id"])], env=variables, cwd=tmp_path
    )
    run(["qemu-img", "compare", IMAGES / "web.vda", tmp_path / "vda.raw"])
    assert (tmp_path / "vda.raw").stat().st_size == 1032 * MIB + 512


def make_preallocated_ext4(disk, head):
    (tree := disk.with_name("tree") / "srv").mkdir(parents=True)
    (tree / "db").write_bytes(head)
    run(["mkfs.ext4", "-q", "-b", "4096", "-E", "nodiscard", "-d", tree.parent, disk])
    requests = f"fallocate /srv/db 0 511\nsif /srv/db size {2 * MIB}\nsymlink link srv/db\n"
    run(["debugfs", "-w", "-f", "-", disk], input=requests)
    return "link"


def make_preallocated_xfs(disk, head):
    """A prototype file reserves blocks; the start of the file is not written."""
    disk.with_name("proto").write_text(f"boot\n0 0\nd--755 0 0\ndb r--644 0 0 {2 * MIB}\n$\n")
    run(["mkfs.xfs", "-qfK", "-p", disk.with_name("proto"), disk])
    size = f"write core.size {2 * MIB}"
    run(["xfs_db", "-x", "-c", "path /db", "-c", size, disk])
    return "db"


def make_preallocated_ntfs(disk, head):
    disk.with_name("head").write_bytes(head)
    run(["mkfs.ntfs", "-qFQ", disk])
    run(["ntfscp", disk, disk.with_name("head"), "db"])
    run(["ntfsfallocate", "-l", str(2 * MIB), disk, "db"])
    return "db"


@pytest.mark.parametrize(
    ("make", "mib", "head"),
    [
        (make_preallocated_ext4, 16, b"data" * 2048),
        (make_preallocated_xfs, 300, b""),
        (make_preallocated_ntfs, 16, b"data" * 2048),
    ],
    ids=["ext4", "XFS", "NTFS"],
)
def test_preallocated_blocks_are_extracted_as_zeros(tmp_path, make, mib, head):
    with (disk := tmp_path / "disk").open("wb") as file:
        file.write(b"a deleted file.\n" * MIB)
        file.truncate(mib * MIB)
    path = make(disk, head)
    assert b"deleted" in subprocess.check_output(["grub-fstest", disk, "cat", f"(loop0)/{path}"])
    run(["cp", "--sparse=always", disk, IMAGES / "system"])
    define("web", DISK.format("raw", IMAGES / "system", "vda", ""))
    back_up("web")
    extract("web", f"/vda/{path}", output := tmp_path / "output")
    assert output.stat().st_size == 2 * MIB
    assert output.read_bytes().rstrip(b"\0")[: len(head) + 16] == head


def test_a_link_is_followed_on_an_old_xfs_and_in_a_directory_of_nfsnobody(tmp_path):
    (tmp_path / "text").write_text("Dear reader")
    entries = f"letter ---644 0 0 {tmp_path}/text\nlink l--777 0 0 letter"
    (tmp_path / "proto").write_text(f"boot\n0 0\nd--755 0 0\n{entries}\n$\n")
    run(["truncate", "--size=300M", xfs := IMAGES / "xfs", ext := IMAGES / "ext"])
    run(["mkfs.xfs", "-q", "-m", "crc=0", "-n", "ftype=0", "-p", tmp_path / "proto", xfs])
    run(["mkfs.ext4", "-q", ext, "4M"])
    requests = f"write {tmp_path}/text letter\nsif letter uid 4294967294\nsymlink link letter\n"
    run(["debugfs", "-w", "-f", "-", ext], input=requests)
    define("web", DISK.format("raw", xfs, "vda", "") + DISK.format("raw", ext, "vdb", ""))
    back_up("web")
    for disk in ("vda", "vdb"):
        extract("web", f"/{disk}/link", tmp_path / disk)
        assert (tmp_path / disk).read_text() == "Dear reader"
