"""Servers of storages, in user space, which a machine reaches at its gateway's address."""

from __future__ import annotations

import base64
import hashlib
import socket
import subprocess
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from pathlib import Path

from agent.core.process import run
from agent.storage.ceph.file_system import CAPS, SERVER_CAPS
from agent.storage.ceph.model import FILE_SYSTEM
from agent.storage.ceph.pools import FILE_POOLS
from image.tryout.dilation import SlowedVmClock, wrap_with_slowed_clock
from image.tryout.wait import wait_until

# Where QEMU's user network leads to this host's loopback.
ADDRESS = "10.0.2.2"
EXPORT, SHARE = "/guests", "guests"
TARGET = "iqn.2026-11.org.example:disks"
ACCOUNT, PASSWORD = "storage", "Zq7-storage"
LOOPBACK = "127.0.0.1"
NFS_PORT, SMB_PORT, ISCSI_PORT, MONITOR_PORT, GLUSTER_PORT = 2049, 445, 3260, 3300, 24007
S3_PORT = 7480
START_LIMIT = 60.0

# No credentials for Kerberos, no statistics over D-Bus, and rights that a container lacks.
GANESHA = """
NFS_CORE_PARAM {{
    Protocols = 4; NFS_Port = {port}; allow_set_io_flusher_fail = true;
    Enable_UDP = false; Enable_RQUOTA = false; Enable_NLM = false;
}}
NFSv4 {{ Graceless = true; RecoveryRoot = {folder}/recovery; Minor_Versions = 1, 2; }}
EXPORT {{
    Export_Id = 1; Path = {folder}/files; Pseudo = {export}; Access_Type = RW;
    Squash = No_Root_Squash; SecType = sys; Protocols = 4; Transports = TCP;
    FSAL {{ Name = VFS; }}
}}
EXPORT {{
    Export_Id = 2; Path = {folder}/squashed; Pseudo = /squashed; Access_Type = RW;
    Squash = Root_Squash; SecType = sys; Protocols = 4; Transports = TCP;
    FSAL {{ Name = VFS; }}
}}
"""
SAMBA = """
[global]
server role = standalone server
log file = {folder}/log
private dir = {folder}/private
lock directory = {folder}/lock
state directory = {folder}/state
cache directory = {folder}/cache
pid directory = {folder}/pid
ncalrpc dir = {folder}/ncalrpc
bind interfaces only = yes
interfaces = lo
smb ports = {port}
disable netbios = yes
passdb backend = tdbsam:{folder}/private/passdb.tdb
[{share}]
path = {folder}/files
read only = no
force user = root
"""
# One monitor and one disk in memory. Debian's default for the classes does not find them.
CEPH = """
[global]
fsid = 8b6c7a52-6f0e-4f0b-9d0b-3a1de2b5c001
mon host = {address}
public addr = {address}
keyring = {folder}/keyring
run dir = {folder}
log file = {folder}/$name.log
admin socket = {folder}/$name.socket
osd pool default size = 1
osd crush chooseleaf type = 0
mon allow pool size one = true
# The cluster's own Ceph accepts only encrypted connections too.
ms service mode = secure
ms mon service mode = secure
[mon]
mon data = {folder}/mon
[osd]
osd data = {folder}/osd
osd objectstore = memstore
osd class dir = /usr/lib/x86_64-linux-gnu/rados-classes
"""
CEPH_KEYS = {
    "mon.": {"mon": "allow *"},
    "client.admin": {"mon": "allow *", "osd": "allow *"},
    "osd.0": {"mon": "allow profile osd", "osd": "allow *"},
    f"client.{ACCOUNT}": {"mon": "profile rbd", "osd": "profile rbd"},
}
SSHD = """
ListenAddress {address}
HostKey {folder}/host
AuthorizedKeysFile {folder}/login.pub
PidFile none
StrictModes no
ForceCommand internal-sftp
Subsystem sftp internal-sftp
"""
GLUSTER = """
volume management
    type mgmt/glusterd
    option working-directory {folder}/state
    option run-directory {folder}/run
    option transport-type socket
    option transport.address-family inet
    option transport.socket.bind-address {address}
end-volume
"""


@contextmanager
def nfs(folder: Path, dilation: SlowedVmClock | None = None) -> Iterator[Path]:
    """An NFS server (nfs-ganesha); gives the folder that it exports.

    dilation: of the time of its clients, whose leases and locks it would take away too early.
    """
    files = _folders(folder, "files", "recovery")
    _folders(folder, "squashed")
    configuration = folder / "ganesha.conf"
    configuration.write_text(GANESHA.format(folder=folder, port=NFS_PORT, export=EXPORT))
    _folders(Path("/run"), "ganesha", "rpcbind")
    log = ["-L", f"{folder}/log", "-p", f"{folder}/pid", "-N", "EVENT"]
    server = ["ganesha.nfsd", "-F", "-f", str(configuration), *log]
    with (
        _running(["rpcbind", "-f"], folder / "rpcbind.log", 111),
        _running(
            wrap_with_slowed_clock(server, dilation, datetime.now(UTC)), folder / "output", NFS_PORT
        ),
    ):
        yield files


@contextmanager
def smb(folder: Path) -> Iterator[Path]:
    """An SMB server (Samba) with one account; gives the folder that it shares."""
    files = _folders(folder, "files", "private", "lock", "state", "cache", "pid", "ncalrpc")
    configuration = folder / "smb.conf"
    configuration.write_text(SAMBA.format(folder=folder, port=SMB_PORT, share=SHARE))
    run(["useradd", "--no-create-home", ACCOUNT], check=False)
    password = f"{PASSWORD}\n{PASSWORD}\n"
    run(["smbpasswd", "-c", configuration, "-a", "-s", ACCOUNT], input=password)
    server = ["smbd", "--foreground", "--no-process-group", f"--configfile={configuration}"]
    with _running(server, folder / "output", SMB_PORT):
        yield files


@contextmanager
def iscsi(folder: Path, size: int) -> Iterator[Path]:
    """An iSCSI target (tgt) with one LUN of so many bytes; gives the LUN's file."""
    _folders(folder, "files")
    _folders(Path("/run"), "tgtd")
    lun = folder / "files" / "lun"
    with lun.open("wb") as file:
        file.truncate(size)
    server = ["tgtd", "-f", "--iscsi", f"portal=127.0.0.1:{ISCSI_PORT}"]
    administer = ["tgtadm", "--lld", "iscsi", "--tid", "1", "--op"]
    with _running(server, folder / "output", ISCSI_PORT):
        run([*administer, "new", "--mode", "target", "-T", TARGET])
        unit = ["--mode", "logicalunit", "--lun", "1", "-b", str(lun)]
        run([*administer, "new", *unit])
        run([*administer, "bind", "--mode", "target", "-I", "ALL"])
        yield lun


@contextmanager
def ceph(folder: Path, address: str) -> Iterator[str]:
    """A Ceph cluster of one monitor and one disk, with the pool SHARE; gives the account's key.

    address: of this host; clients must reach it under the same.
    """
    _folders(folder, "mon", "osd")
    configuration, keyring = folder / "ceph.conf", folder / "keyring"
    configuration.write_text(CEPH.format(folder=folder, address=address))
    run(["ceph-authtool", "--create-keyring", keyring])
    for name, rights in CEPH_KEYS.items():
        caps = [word for right in rights.items() for word in ("--cap", *right)]
        run(["ceph-authtool", keyring, "--gen-key", "--name", name, *caps])
    here = ("--conf", str(configuration))
    monitor, disk = ["ceph-mon", *here, "--id", "a"], ["ceph-osd", *here, "--id", "0"]
    run([*monitor, "--mkfs", "--keyring", str(keyring)])
    with _running([*monitor, "--foreground"], folder / "monitor.log", MONITOR_PORT, address):
        run(["ceph", *here, "osd", "create"], timeout=START_LIMIT)
        run([*disk, "--mkfs"])
        run(["ceph", *here, "osd", "crush", "add", "osd.0", "1", "root=default", "host=lab"])
        with _running([*disk, "--foreground"], folder / "disk.log"):
            run(["ceph", *here, "osd", "pool", "create", SHARE, "8"])
            run(["rbd", *here, "pool", "init", SHARE], timeout=START_LIMIT)
            yield run(
                ["ceph-authtool", keyring, "--print-key", "--name", f"client.{ACCOUNT}"]
            ).stdout


@contextmanager
def cephfs(folder: Path) -> Iterator[str]:
    """Add the cluster's file system to the Ceph in `folder`, and yield its account's key."""
    here = ("--conf", str(folder / "ceph.conf"))

    def ask(*words: str) -> str:
        return run(["ceph", *here, *words], timeout=START_LIMIT).stdout

    for pool in FILE_POOLS:
        ask("osd", "pool", "create", pool, "8")
    ask("fs", "new", FILE_SYSTEM, *FILE_POOLS)
    (folder / "mds.keyring").write_text(ask("auth", "get-or-create", "mds.a", *SERVER_CAPS))
    server = ["ceph-mds", *here, "--id", "a", "--keyring", folder / "mds.keyring", "--foreground"]
    with _running(server, folder / "mds.log"):
        wait_until(
            lambda: "up:active" in ask("mds", "stat") or None, START_LIMIT, "it", where="MDS"
        )
        yield ask("auth", "get-or-create-key", f"client.{FILE_SYSTEM}", *CAPS)


@contextmanager
def gluster(folder: Path, address: str) -> Iterator[Path]:
    """A GlusterFS server with the volume SHARE; gives the folder in which its files lie.

    address: of this host, not loopback; clients must reach it under the same.
    """
    brick = _folders(folder, "brick", "state", "run")
    _folders(Path("/run"), "gluster")
    configuration = folder / "glusterd.vol"
    configuration.write_text(GLUSTER.format(folder=folder, address=address))
    server = ["glusterd", "--no-daemon", f"--volfile={configuration}"]
    server += [f"--pid-file={folder}/pid", f"--log-file={folder}/log"]
    control = ["gluster", "--mode=script", "volume"]
    with _running(server, folder / "output", GLUSTER_PORT, address):
        run([*control, "create", SHARE, f"{address}:{brick}", "force"], timeout=START_LIMIT)
        run([*control, "start", SHARE], timeout=START_LIMIT)
        try:
            yield brick
        finally:
            run([*control, "stop", SHARE, "force"], timeout=START_LIMIT)


@contextmanager
def sftp(folder: Path, address: str, port: int) -> Iterator[Path]:
    """Run OpenSSH for root, with the keys `host` and `login` in `folder`; yield a directory."""
    files = _folders(folder, "files")
    Path("/run/sshd").mkdir(mode=0o755, exist_ok=True)
    for name in ("host", "login"):
        run(["ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / name])
    (folder / "sshd_config").write_text(SSHD.format(folder=folder, address=f"{address}:{port}"))
    server = ["/usr/sbin/sshd", "-D", "-e", "-f", str(folder / "sshd_config")]
    with _running(server, folder / "output", port, address):
        yield files


@contextmanager
def rest(folder: Path, port: int, password: str, *options: str) -> Iterator[Path]:
    """Run restic's REST server for ACCOUNT, with the certificate `ca.crt`; yield its directory."""
    files, key, certificate = _folders(folder, "files"), folder / "tls.key", folder / "ca.crt"
    new = ["openssl", "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"]
    names = ["-subj", "/CN=backups", "-addext", f"subjectAltName=IP:{LOOPBACK}"]
    run([*new, *names, "-noenc", "-keyout", key, "-out", certificate])
    digest = base64.b64encode(hashlib.sha1(password.encode()).digest()).decode()
    (folder / "accounts").write_text(f"{ACCOUNT}:{{SHA}}{digest}\n")
    server = ["restic-rest-server", f"--listen={LOOPBACK}:{port}", f"--path={files}", *options]
    server += [f"--htpasswd-file={folder}/accounts", "--tls", f"--tls-key={key}"]
    with _running([*server, f"--tls-cert={certificate}"], folder / "output", port):
        yield files


@contextmanager
def s3(folder: Path, secret_key: str) -> Iterator[None]:
    """Run Ceph's S3 gateway on loopback, with the access key ACCOUNT."""
    with ceph(folder, LOOPBACK):
        here = ["--conf", str(folder / "ceph.conf"), "--name", "client.admin"]
        keys = [f"--access-key={ACCOUNT}", f"--secret-key={secret_key}"]
        user = ["user", "create", f"--uid={ACCOUNT}", f"--display-name={ACCOUNT}", *keys]
        run(["radosgw-admin", *here, *user], timeout=5 * START_LIMIT)
        server = ["radosgw", *here, "-f", f"--rgw-frontends=beast endpoint={LOOPBACK}:{S3_PORT}"]
        with _running([*server, "--rgw-thread-pool-size=8"], folder / "gateway.log", S3_PORT):
            yield


def _folders(folder: Path, *names: str) -> Path:
    """Make folders; gives the first."""
    for name in names:
        (folder / name).mkdir(parents=True, exist_ok=True)
    (folder / names[0]).chmod(0o777)
    return folder / names[0]


@contextmanager
def _running(
    argv: Sequence[str | Path], log: Path, port: int = 0, address: str = LOOPBACK
) -> Iterator[None]:
    """A server, until the context ends. port: that it must answer at first, if any."""
    with log.open("wb") as output:
        process = subprocess.Popen(
            ["setpriv", "--pdeathsig", "KILL", "--", *argv],
            stdin=subprocess.DEVNULL,
            stdout=output,
            stderr=output,
        )
    try:
        if port:
            what = f"{address}:{port}"
            wait_until(lambda: _answers(address, port), START_LIMIT, what, where=str(argv[0]))
        yield
    finally:
        process.kill()
        process.wait()


def _answers(address: str, port: int) -> bool | None:
    try:
        socket.create_connection((address, port), 1).close()
    except OSError:
        return None
    return True
