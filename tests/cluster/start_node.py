"""Becomes the systemd of a node: run as the first program of its namespaces.

Arguments: the node's root and its name; "guests" for a node that carries guests. Runs on its own,
without the checkout.
"""

import os
import stat
import subprocess
import sys
from pathlib import Path

LOOP_DEVICES = 256


def mount(*arguments: str) -> None:
    subprocess.run(["mount", *arguments], check=True)


def protect(root: str) -> None:
    """Keep settings of this host, and its power, from what runs in the node."""
    if Path(root, "proc/sysrq-trigger").exists():
        mount("--bind", "/dev/null", f"{root}/proc/sysrq-trigger")
    mount("--bind", f"{root}/proc/sys", f"{root}/proc/sys")
    mount("-o", "remount,bind,ro", f"{root}/proc/sys")


def add_watchdog(root: str) -> None:
    """Say that there is a watchdog; sbd is told to use none, see tests.cluster.tree."""
    mount("-t", "tmpfs", "-o", "mode=755,size=1m", "watchdog", f"{root}/sys/class/watchdog")
    watchdog = Path(root, "sys/class/watchdog/watchdog0")
    watchdog.mkdir()
    (watchdog / "identity").write_text("laboratory\n")


def add_serial_number(root: str, name: str) -> None:
    """Give the node its own identity, which its BMC must report. The host may have no DMI."""
    classes, copy = Path(root, "sys/class"), Path(root, "mnt")
    mount("-t", "tmpfs", "-o", "mode=755,size=1m", "classes", str(copy))
    (copy / "dmi/id").mkdir(parents=True)
    (copy / "dmi/id/product_serial").write_text(f"LAB-{name}\n")
    for each in (x for x in classes.iterdir() if x.name != "dmi"):
        (copy / each.name).mkdir()
        mount("--rbind", str(each), str(copy / each.name))
    mount("--move", str(copy), str(classes))


def add_loop_devices(root: str) -> None:
    """Containers on raw files need them, and no udev creates them."""
    os.mknod(f"{root}/dev/loop-control", stat.S_IFCHR | 0o600, os.makedev(10, 237))
    for number in range(LOOP_DEVICES):
        os.mknod(f"{root}/dev/loop{number}", stat.S_IFBLK | 0o600, os.makedev(7, number))


def main(root: str, name: str, role: str = "") -> None:
    subprocess.run(["hostname", name], check=True)
    mount("--make-rprivate", "/")
    mount("-t", "proc", "proc", f"{root}/proc")
    # A container gets a /proc and a /sys of its own only where the node sees all of one, anywhere.
    guests = role == "guests"
    if not guests:
        protect(root)
    mount("-t", "sysfs", "-o", "rw" if guests else "ro", "sys", f"{root}/sys")
    add_watchdog(root)
    if Path(root, "etc/has-bmc").exists():
        add_serial_number(root, name)
    mount("-t", "cgroup2", "cgroup2", f"{root}/sys/fs/cgroup")
    mount("-t", "tmpfs", "-o", "mode=755,size=64m", "run", f"{root}/run")
    for folder in ("run/lock", "run/dbus"):
        Path(root, folder).mkdir()
    mount("-t", "tmpfs", "-o", "mode=755,size=1m", "dev", f"{root}/dev")
    Path(root, "dev/net").mkdir()
    devices = ("null", "zero", "full", "random", "urandom", "tty")
    for device in (*devices, "net/tun") if guests else devices:
        Path(root, "dev", device).touch()
        mount("--bind", f"/dev/{device}", f"{root}/dev/{device}")
    # Backups to repositories and restores from them use FUSE.
    os.mknod(f"{root}/dev/fuse", stat.S_IFCHR | 0o600, os.makedev(10, 229))
    if guests:
        add_loop_devices(root)
    for link, target in (("fd", "/proc/self/fd"), ("stdin", "fd/0"), ("stdout", "fd/1")):
        Path(root, "dev", link).symlink_to(target)
    for folder in ("dev/shm", "dev/pts", "dev/mqueue"):
        Path(root, folder).mkdir()
    terminals = "newinstance,ptmxmode=0666,mode=620,gid=5"
    mount("-t", "devpts", "-o", terminals, "devpts", f"{root}/dev/pts")
    Path(root, "dev/ptmx").symlink_to("pts/ptmx")
    mount("-t", "mqueue", "mqueue", f"{root}/dev/mqueue")
    mount("-t", "tmpfs", "-o", "mode=1777", "shm", f"{root}/dev/shm")
    if guests:
        Path(root, "dev/sys").mkdir()
        mount("-t", "sysfs", "-o", "rw", "sys", f"{root}/dev/sys")
    os.chdir(root)
    Path("old").mkdir(exist_ok=True)
    subprocess.run(["pivot_root", ".", "old"], check=True)
    os.chroot(".")
    os.chdir("/")
    subprocess.run(["umount", "-l", "/old"], check=True)
    # In a container systemd expects this to be done; credentials of units need it.
    mount("--make-rshared", "/")
    dropped = "-sys_boot,-sys_time,-sys_module"
    environment = {"container": "lab", "PATH": "/usr/sbin:/usr/bin:/sbin:/bin"}
    systemd = ["/lib/systemd/systemd", "--log-target=journal-or-kmsg", "--log-level=notice"]
    os.execvpe("setpriv", ["setpriv", "--bounding-set", dropped, *systemd], environment)


if __name__ == "__main__":
    main(*sys.argv[1:])
