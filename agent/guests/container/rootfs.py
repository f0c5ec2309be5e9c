"""Writes a container's root file system: templates, backups, host name and network settings.

The container controls its files, including symbolic links that point outside. Files are therefore
written by a user of the container's id range, who cannot change the node's files.
"""

from __future__ import annotations

import hashlib
import io
import json
import tarfile
from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import EVERY_LINE, Command, command
from agent.core.file_calls import change_owner
from agent.core.template import render
from agent.guest_model.lxc.model import FIRST_ID, ID_COUNT, ContainerNetwork, ContainerSpec
from agent.storage.volumes.meters import make_archive_meter

# Runs a program as the container's root. lxc-usernsexec would exit with 0 after a fatal signal.
AS_CONTAINER_ROOT = (
    "unshare",
    f"--map-users=0:{FIRST_ID}:{ID_COUNT}",
    f"--map-groups=0:{FIRST_ID}:{ID_COUNT}",
    *("--setuid=0", "--setgid=0", "--"),
)
# `AS_ROOT_WITH_HOST_IDS` maps the same range with the node's ids, as backups store them. Root is
# mapped to the id after the range, which no account has.
SPARE_ID = FIRST_ID + ID_COUNT
AS_ROOT_WITH_HOST_IDS = (
    "unshare",
    *(
        f"--map-{kind}={first}:{outside}:{count}"
        for kind in ("users", "groups")
        for first, outside, count in ((FIRST_ID, FIRST_ID, ID_COUNT), (0, SPARE_ID, 1))
    ),
    *("--setuid=0", "--setgid=0", "--"),
)
# An unprivileged container cannot have device nodes, and tar cannot exclude members by type. So
# this script reports tar's errors about them, and fails after any other error. If a signal kills
# tar, the script ends with the same signal.
SKIP_DEVICES_SCRIPT = """said=$("$@" 2>&1); status=$?
printf '%s\\n' "$said" | grep -av '^tar: Exiting with failure status' >&2
[ $status -le 128 ] || kill -$((status - 128)) $$
[ $status = 2 ] || exit $status
! printf '%s\\n' "$said" | grep -qv -e ': Cannot mknod: Operation not permitted$' \\
-e '^tar: Exiting with failure status'"""
EXTRACT_COMMAND = (
    *("sh", "-c", SKIP_DEVICES_SCRIPT, "sh"),
    *("tar", "--extract", "--numeric-owner", "--acls", "--xattrs"),
    *("--xattrs-include=security.capability", "--xattrs-include=user.*"),
    # Files must not inherit the default ACL of a directory that the archive returns to.
    "--delay-directory-restore",
    "--warning=no-timestamp",
)
# Runs a program in a directory, with an archive as its input, before the privileges are dropped.
OPEN_ARCHIVE_SCRIPT = 'archive=$1 && cd "$2" && shift 2 && exec "$@" <"$archive"'
# LXC provides /dev. Without --anchored, tar would exclude every directory of that name.
EXCLUDE_DEV_OPTIONS = ("--anchored", "--exclude=./dev/*", "--exclude=dev/*")
# Extracts the archive on standard input into the directory in its argument. All containers share
# one id range, so only a chroot keeps symbolic links from leading into another container. After
# the chroot nothing may load a module or a library, which would be the container's.
# The digests of the further arguments' files are recorded in the container. With PATH=DIGEST, a
# file is replaced only if it has that digest or the recorded one, so the user's changes survive.
WRITE_FILES_SCRIPT = """import hashlib, os, sys, tarfile
with tarfile.open(fileobj=sys.stdin.buffer, mode="r|") as archive:
    files = {"/" + member.name: archive.extractfile(member).read() for member in archive}
tracked = dict(("/" + word).partition("=")[::2] for word in sys.argv[2:])
hashlib.sha256()
def read(path):
    if os.path.islink(path):
        return os.readlink(path.encode())
    if not os.path.isfile(path):
        return b""
    with open(os.open(path, os.O_RDONLY | os.O_NONBLOCK), "rb") as file:
        return file.read(1 << 20)
def write(path, content):
    os.makedirs(os.path.realpath(os.path.dirname(path)), exist_ok=True)
    if os.path.lexists(path):
        os.unlink(path)
    with open(path, "xb") as file:
        file.write(content)
def digest(content):
    return hashlib.sha256(content).hexdigest()
os.umask(0o022)
try:
    os.chroot(sys.argv[1])
    os.chdir("/")
    rows = read("/etc/.slipway-files").decode(errors="replace").splitlines()
    known, kept = dict(row.partition(" ")[::2] for row in rows), set()
    for path, content in files.items():
        found = read(path) if tracked.get(path) else b""
        if found not in (b"", content) and digest(found) not in (tracked[path], known.get(path)):
            kept.add(path)
            if digest(content) != tracked[path]:
                write(path + ".slipway-new", content)
                print(f"{path} was changed in the container, so it is kept; "
                      f"the new settings are in {path}.slipway-new", file=sys.stderr)
        else:
            write(path, content)
    known |= {path: digest(read(path)) for path in tracked.keys() - kept}
    if tracked:
        write("/etc/.slipway-files", "".join(f"{x} {known[x]}\\n" for x in sorted(known)).encode())
except OSError as error:
    sys.exit(f"cannot write the host name and network settings into the container: {error}")"""
# Sets root's password hash and adds SSH keys, which are JSON on standard input. See above.
SET_LOGIN_SCRIPT = """import json, os, sys
password, keys = json.load(sys.stdin)
os.umask(0o077)
try:
    os.chroot(sys.argv[1])
    os.chdir("/")
    if password:
        with open("/etc/shadow", "r+b") as file:
            rows = [line.split(b":") for line in file.read(1 << 24).splitlines()]
            next(row for row in rows if row[0] == b"root")[1:2] = [password.encode()]
            file.seek(0)
            file.write(b"".join(b":".join(row) + b"\\n" for row in rows))
            file.truncate()
    if keys:
        os.makedirs("/root/.ssh", exist_ok=True)
        with open("/root/.ssh/authorized_keys", "ab") as file:
            file.write(("\\n" * bool(file.tell()) + "\\n".join(keys) + "\\n").encode())
except (OSError, StopIteration) as error:
    sys.exit(f"cannot set root's login in the container: {str(error) or 'it has no root'}")"""
# Replaces the SSH host keys, and deletes their certificates and the keys of obsolete types. The
# node's ssh-keygen runs between two visits to the container. See above.
RENEW_HOST_KEYS_SCRIPT = """import os, sys
def enter():
    os.chroot(sys.argv[1])
    os.chdir("/")
try:
    node = os.open("/", os.O_RDONLY)
    enter()
    names = os.listdir("/etc/ssh") if os.path.isdir("/etc/ssh") else []
    old = [x for x in names if x.startswith("ssh_host_") and "_key" in x]
    if not old:
        sys.exit()
    os.fchdir(node)
    os.chroot(".")
    os.close(node)
    import pathlib, subprocess, tempfile
    with tempfile.TemporaryDirectory() as folder:
        for kind in ("ecdsa", "ed25519", "rsa"):
            if (name := f"ssh_host_{kind}_key") in old:
                options = ["-q", "-t", kind, "-N", "", "-C", "", "-f", f"{folder}/{name}"]
                if subprocess.call(["ssh-keygen", *options]):
                    raise OSError(f"ssh-keygen has failed for the type {kind}")
        new = {path.name: path.read_bytes() for path in pathlib.Path(folder).iterdir()}
    enter()
    for name in old:
        os.unlink(f"/etc/ssh/{name}")
    for name, content in new.items():
        os.umask(0o022 if name.endswith(".pub") else 0o077)
        with open(f"/etc/ssh/{name}", "xb") as file:
            file.write(content)
except OSError as error:
    sys.exit(f"cannot give the container its own SSH host keys: {error}")"""
NETWORK_FILE, RESOLVER_FILE = "etc/systemd/network/05-slipway.network", "etc/resolv.conf"


def plan_bind(volume: Path, root: Path, place: Path) -> tuple[Command, ...]:
    """Plan to mount a new volume in a root file system that is still empty."""
    return (
        command("mkdir", "--parents", place),
        command("mount", "--bind", volume, place, undo=("umount", place)),
        plan_give_to_container(root),
    )


def plan_give_to_container(new: Path) -> Command:
    """Plan to make the container's root the owner of a new disk's directories."""
    return command("chown", "--recursive", "--no-dereference", f"{FIRST_ID}:{FIRST_ID}", new)


def plan_set_login(root: Path, password_hash: str, keys: Sequence[str]) -> Command:
    """Plan to set root's password, unless the hash is empty, and to add SSH keys for root."""
    inside = ("python3", "-I", "-S", "-c", SET_LOGIN_SCRIPT, str(root))
    values = json.dumps([password_hash, keys]).encode()
    return Command((*AS_CONTAINER_ROOT, *inside), input=values, about_input="root's login")


def plan_renew_host_keys(root: Path) -> Command:
    """Plan to replace the SSH host keys that were copied with a root file system, if any."""
    return command(*AS_CONTAINER_ROOT, "python3", "-I", "-S", "-c", RENEW_HOST_KEYS_SCRIPT, root)


def plan_extract_template(template: Path, root: Path) -> tuple[Command, ...]:
    """Plan to extract a template into the root file system, with new SSH host keys."""
    # The container's root cannot enter the store. tar detects no compression with `--file -`.
    inside = (*AS_CONTAINER_ROOT, *EXTRACT_COMMAND, *EXCLUDE_DEV_OPTIONS, "--file", "/dev/stdin")
    return (
        Command(change_owner(root, FIRST_ID, FIRST_ID)),
        replace(
            command("sh", "-c", OPEN_ARCHIVE_SCRIPT, "sh", template, root, *inside),
            warnings=EVERY_LINE,
            meter=make_archive_meter(template),
        ),
        plan_renew_host_keys(root),
    )


def plan_extract_foreign(
    archive: Path, root: Path, decompressor: str, excluded: str
) -> tuple[Command, ...]:
    """Plan to extract an archive with the container's own ids, which only root may be able to read.

    `decompressor` is a program or "", and `excluded` a directory that is left out.
    """
    options = [*EXCLUDE_DEV_OPTIONS, f"--exclude=./{excluded}", f"--exclude={excluded}"]
    options += [f"--use-compress-program={decompressor}"] if decompressor else []
    inside = (*AS_CONTAINER_ROOT, *EXTRACT_COMMAND, *options, "--file", "-")
    extract = command("sh", "-c", OPEN_ARCHIVE_SCRIPT, "sh", archive, root, *inside)
    return (
        command("chown", "--recursive", "--no-dereference", f"{FIRST_ID}:{FIRST_ID}", root),
        replace(extract, warnings=EVERY_LINE, meter=make_archive_meter(archive)),
    )


def plan_extract_backup(archive: Path, root: Path) -> tuple[Command, ...]:
    """Plan to extract a backup's archive, which only root can read, into the root file system.

    All files get owners in the container's id range. Files of the node's root get its last id.
    """
    compression = () if archive.suffix == ".tar" else ("--zstd",)
    whole = (*AS_ROOT_WITH_HOST_IDS, *EXTRACT_COMMAND, *compression, "--file", "-")
    adopt = ("chown", "--recursive", "--no-dereference")
    return (
        # A new ext4 has lost+found, and so has the archive.
        command(*adopt, f"{FIRST_ID}:{FIRST_ID}", root),
        replace(
            command("sh", "-c", OPEN_ARCHIVE_SCRIPT, "sh", archive, root, *whole),
            warnings=EVERY_LINE,
        ),
        command(*adopt, f"--from={SPARE_ID}", str(SPARE_ID - 1), root),
        command(*adopt, f"--from=:{SPARE_ID}", f":{SPARE_ID - 1}", root),
    )


def plan_write_host_settings(
    container: ContainerSpec, root: Path, *, network_files: bool = True
) -> Command:
    """Plan to write a new container's host name, machine id and network settings."""
    files = render_identity_files(container)
    if not network_files:
        return plan_write_files({x: files[x] for x in ("etc/hostname", "etc/machine-id")}, root)
    # With DHCP, the template's resolver file is recorded, so that it can be replaced later.
    tracked = {*render_network_files(container.networks), RESOLVER_FILE}
    return plan_write_files(files, root, sorted(tracked))


def plan_update_files(
    before: Mapping[str, str], after: Mapping[str, str], root: Path, replaced: Collection[str] = ()
) -> Command:
    """Plan to replace files, except those that the user has changed and that are not `replaced`.

    `before` has the contents for the previous settings, which identify the unchanged files of a
    container that has no record of them.
    """
    digests = {path: hashlib.sha256(before.get(path, "").encode()).hexdigest() for path in after}
    tracked = [path if path in replaced else f"{path}={digests[path]}" for path in after]
    return replace(plan_write_files(after, root, tracked), warnings=EVERY_LINE)


def plan_write_files(files: Mapping[str, str], root: Path, tracked: Sequence[str] = ()) -> Command:
    """Plan to replace files in a root file system. `files` has their contents by relative path.

    For `tracked`, see WRITE_FILES_SCRIPT.
    """
    about = "\n".join(line for name in files for line in (f"{name}:", *files[name].splitlines()))
    inside = ("python3", "-I", "-S", "-c", WRITE_FILES_SCRIPT, str(root), *tracked)
    return Command((*AS_CONTAINER_ROOT, *inside), input=_archive(files), about_input=about)


def render_identity_files(container: ContainerSpec) -> Mapping[str, str]:
    """Return file contents by path, for systemd-networkd and for Debian's and Alpine's ifupdown."""
    paths = ("etc/hostname", "etc/hosts", "etc/machine-id")
    files = {path: render(f"agent/container/{path}", name=container.name) for path in paths}
    return files | render_network_files(container.networks)


def render_network_files(networks: Sequence[ContainerNetwork]) -> dict[str, str]:
    """Return the contents of the files that configure these NICs, by path."""
    path = "etc/network/interfaces"
    files = {path: render(f"agent/container/{path}", networks=networks)}
    for nic in networks:
        own = NETWORK_FILE.replace(".", f"-net{nic.index}.") if nic.index else NETWORK_FILE
        files[own] = render(f"agent/container/{NETWORK_FILE}", network=nic)
        if nic.name_servers or nic.search_domains:
            files[RESOLVER_FILE] = render("agent/container/etc/resolv.conf", network=nic)
    return files


def _archive(files: Mapping[str, str]) -> bytes:
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, text in files.items():
            member = tarfile.TarInfo(name)
            member.size, member.mode = len(text.encode()), 0o644
            archive.addfile(member, io.BytesIO(text.encode()))
    return stream.getvalue()
