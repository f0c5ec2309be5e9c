"""Gives a worker the identity, limits and view of the client whose command it runs."""

from __future__ import annotations

import ctypes
import os
import re
import resource
from contextlib import suppress
from pathlib import Path

from agent.core import caller

OWN = Path("/proc/self")
CGROUPS = Path("/sys/fs/cgroup")
# The worker does not copy a sandbox. A client in one runs its command itself.
NAMESPACES = ("cgroup", "ipc", "net", "pid", "time", "user", "uts")
RESTRICTIONS = ("NoNewPrivs", "Seccomp_filters")
# The numbers of the system calls on x86-64, and their argument for a single process.
IOPRIO_SET, IOPRIO_GET, IOPRIO_WHO_PROCESS = 251, 252, 1
# Both are prepared in the service, and not in each worker.
_SYSCALL = ctypes.CDLL(None).syscall
_LIMITS = re.compile(r"(\d+|unlimited) +(\d+|unlimited) ")


def become(pid: int, uid: int) -> bool:
    """Become like a process of this user. Returns False if that is not possible. Raises OSError."""
    client = Path(f"/proc/{pid}")
    # Opened first, so that the check of the user also shows whose directory this is.
    directory = os.open(client / "cwd", os.O_PATH)
    status = _read_status(client)
    if not _is_ordinary(client, status, uid):
        return False
    if os.readlink(client / "ns/mnt") != os.readlink(OWN / "ns/mnt") and uid:
        return False
    _join_cgroup(client)
    _copy_limits(client, pid)
    _enter_mounts(client)
    caller.CLIENT[:] = [client]
    # A user can be in a directory that only root can enter, as after `runuser` in /root. On NFS or
    # FUSE, it can be the other way round.
    has_entered = _enter_directory(directory)
    os.setgroups(list(map(int, status["Groups"])))
    os.setresgid(*(int(status["Gid"][0]),) * 3)
    os.setresuid(uid, uid, uid)
    has_entered = has_entered or _enter_directory(directory)
    os.close(directory)
    return has_entered


def _enter_directory(descriptor: int) -> bool:
    with suppress(PermissionError):
        os.fchdir(descriptor)
        return True
    return False


def _read_status(process: Path) -> dict[str, list[str]]:
    lines = (process / "status").read_text(errors="replace").splitlines()
    return {name: text.split() for name, _, text in (line.partition(":") for line in lines)}


def _is_ordinary(client: Path, status: dict[str, list[str]], uid: int) -> bool:
    """The check of the user also notices that another process has got the client's ID."""
    own = _read_status(OWN)
    kinds = ("CapBnd",) if uid else ("CapBnd", "CapEff")
    gains_capabilities = any(int(own[x][0], 16) & ~int(status[x][0], 16) for x in kinds)
    return (
        set(status["Uid"]) == {str(uid)}
        and len(set(status["Gid"])) == 1
        and not gains_capabilities
        and all(status.get(name) == own.get(name) for name in RESTRICTIONS)
        and all(_read_link(f"{client}/ns/{x}") == _read_link(f"{OWN}/ns/{x}") for x in NAMESPACES)
        and _read_label(client) == _read_label(OWN)
        and os.path.samefile(client / "root", "/")
    )


def _read_link(path: str) -> str:
    with suppress(FileNotFoundError):
        return os.readlink(path)
    return ""


def _read_label(process: Path) -> bytes:
    """Return the AppArmor profile, if the kernel has any."""
    with suppress(OSError):
        return (process / "attr/current").read_bytes()
    return b""


def _join_cgroup(client: Path) -> None:
    """The client's unit then accounts for the worker, limits it, and stops it."""
    group = (client / "cgroup").read_text().rpartition("0::/")[2].strip()
    # A group outside the service's cgroup namespace cannot be named.
    if not group.startswith("..") and (CGROUPS / group / "cgroup.procs").exists():
        (CGROUPS / group / "cgroup.procs").write_text("0")


def _copy_limits(client: Path, pid: int) -> None:
    # The file lists the limits in the order of their numbers.
    rows = _LIMITS.findall((client / "limits").read_text())
    for number, row in enumerate(rows):
        soft, hard = (int(x) if x.isdigit() else resource.RLIM_INFINITY for x in row)
        # In a container, even root may be unable to raise a limit.
        with suppress(ValueError):
            resource.setrlimit(number, (soft, hard))
    os.setpriority(os.PRIO_PROCESS, 0, os.getpriority(os.PRIO_PROCESS, pid))
    os.sched_setscheduler(0, os.sched_getscheduler(pid), os.sched_getparam(pid))
    os.sched_setaffinity(0, os.sched_getaffinity(pid))
    _SYSCALL(IOPRIO_SET, IOPRIO_WHO_PROCESS, 0, _SYSCALL(IOPRIO_GET, IOPRIO_WHO_PROCESS, pid))
    # The programs that the command starts inherit these.
    for name in ("oom_score_adj", "loginuid"):
        with suppress(OSError):
            (OWN / name).write_text((client / name).read_text())


def _enter_mounts(client: Path) -> None:
    """A unit with ProtectHome=, for example, has mounts of its own."""
    if os.readlink(client / "ns/mnt") == os.readlink(OWN / "ns/mnt"):
        return
    root = os.open(client / "root", os.O_PATH)
    with (client / "ns/mnt").open() as namespace:
        os.setns(namespace.fileno(), os.CLONE_NEWNS)
    os.fchdir(root)
    os.chroot(".")
    os.close(root)
