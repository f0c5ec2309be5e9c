"""Random file trees with everything that archivers tend to lose, owned by a container's users."""

from __future__ import annotations

import hashlib
import os
import random
import stat
import struct

from agent.guest_model.lxc.model import FIRST_ID

NAMES = (
    *(b"dev", b"dev", b"proc", b"tmp", b"sys", b"run", b"home", b".hidden", b"-rf", b"*", b"a b"),
    *(b"line\nbreak", b"back\\slash", b"caf\xe9", b"\xff\xfe", "Büro".encode(), b"n" * 200),
)
IDS = (0, 33, 1000, 65534, 65535)
TIMES = (0, 1_700_000_000_123_456_789, 4_000_000_000_000_000_000)
HOLE = 3 << 20
ZEROS = bytes(1 << 16)
NO_ID = 0xFFFFFFFF
# Version 3 with cap_net_raw, for the root of the container.
CAPABILITY = struct.pack("<6I", 0x03000001, 1 << 13, 0, 0, 0, FIRST_ID)


def draw_tree(root, seed, count=120):
    """Fill the directory `root`."""
    draw = random.Random(seed)
    folders, files, others = [os.fsencode(root)], [], []
    for name in (b"dev", b"proc", b"tmp", b"home", b"home/dev"):
        folders.append(os.path.join(folders[0], name))
        os.mkdir(folders[-1])
    for _ in range(count):
        path = os.path.join(draw.choice(folders), draw.choice(NAMES))
        if os.path.lexists(path):
            continue
        kind = draw.choice(("folder", "folder", "file", "sparse", "link", "symlink", "other"))
        if kind == "folder":
            os.mkdir(path)
            folders.append(path)
        elif kind == "link" and files:
            os.link(draw.choice(files), path)
        elif kind == "symlink":
            os.symlink(draw.choice((b"/etc/passwd", b"../..", *NAMES)), path)
            others.append(path)
        elif kind == "other":
            # The device 0:0 is the whiteout of overlayfs, which Docker uses.
            os.mknod(path, draw.choice((stat.S_IFIFO, stat.S_IFCHR)) | 0o600)
            others.append(path)
        else:
            _write(draw, path, sparse=kind == "sparse")
            files.append(path)
    for path in (*others, *files, *folders):
        _draw_metadata(draw, path)


def _write(draw, path, *, sparse):
    with open(path, "wb") as file:
        for _ in range(draw.randrange(3)):
            file.seek(HOLE * sparse, os.SEEK_CUR)
            file.write(draw.randbytes(draw.choice((1, 512, 5000))))
        file.truncate(file.tell() + HOLE * sparse)


def _draw_metadata(draw, path):
    os.lchown(path, FIRST_ID + draw.choice(IDS), FIRST_ID + draw.choice(IDS))
    mode = os.lstat(path).st_mode
    if stat.S_ISDIR(mode) or stat.S_ISREG(mode):
        os.chmod(path, draw.choice((0, 0o444, 0o640, 0o755, 0o1777, 0o2775, 0o4755)))
        special = "system.posix_acl_default" if stat.S_ISDIR(mode) else "security.capability"
        attributes = {
            "user.comment": draw.randbytes(draw.randrange(40)),
            "user.a=b%3D c": b"\0\n",
            "system.posix_acl_access": _draw_acl(draw),
            special: _draw_acl(draw) if stat.S_ISDIR(mode) else CAPABILITY,
        }
        for name, value in attributes.items():
            if draw.random() < 0.35:
                os.setxattr(path, name, value)
    os.utime(path, ns=(0, draw.choice(TIMES)), follow_symlinks=False)


def _draw_acl(draw):
    """Owner, a named user, group, a named group, mask and others, as the kernel stores them."""
    user, group = (FIRST_ID + draw.choice(IDS) for _ in range(2))
    entries = ((1, NO_ID), (2, user), (4, NO_ID), (8, group), (16, NO_ID), (32, NO_ID))
    packed = (struct.pack("<HHI", tag, draw.randrange(8), who) for tag, who in entries)
    return struct.pack("<I", 2) + b"".join(packed)


def describe_tree(root):
    """Everything about each file that a copy must preserve, by its path."""
    found, first_names = {}, {}
    for path in (root, *sorted(root.rglob("*"))):
        name, seen = str(path.relative_to(root)), path.lstat()
        regular = stat.S_ISREG(seen.st_mode)
        found[name] = {
            "mode": oct(seen.st_mode),
            "owner": (seen.st_uid, seen.st_gid),
            "time": seen.st_mtime_ns,
            "hard link of": first_names.setdefault(seen.st_ino, name),
            "content": regular and (seen.st_size, _hash_data(path)),
            "sparse": regular and seen.st_size - seen.st_blocks * 512 > HOLE // 2,
            "target": path.is_symlink() and os.readlink(path),
            "attributes": {
                each: os.getxattr(path, each, follow_symlinks=False)
                for each in os.listxattr(path, follow_symlinks=False)
            },
        }
    return found


def _hash_data(path):
    """Return the hash of each block that is not all zeros, by the block's number."""
    with path.open("rb") as file:
        blocks = enumerate(iter(lambda: file.read(len(ZEROS)), b""))
        return {number: hashlib.sha256(x).hexdigest() for number, x in blocks if x != ZEROS}
