"""Connects the LUNs of storages: iSCSI sessions, multipath devices and udev rules.

iscsiadm accepts a password only as an argument, which every account could see. It is therefore
written to the node record, from which iscsiadm reads it.
"""

from __future__ import annotations

import socket
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from functools import partial
from pathlib import Path

from agent.core.command_plan import Command, command, plan_described_call, plan_replace_file
from agent.core.files import write_atomically
from agent.core.ports import format_endpoint
from agent.core.preconditions import require_absent, require_output
from agent.core.process import run
from agent.core.template import render
from agent.storage import registry
from agent.storage.model import Iscsi, SharedGroup, SharedLvm
from agent.storage.states import plan_delete_files

ISCSI_RECORDS = Path("/var/lib/iscsi/nodes")
# libvirt gives the record of every pool this portal group tag.
POOL_PORTAL_GROUP = 1
LOGIN_SECONDS = 20
DEVICE_SECONDS = 30
QUERY_SECONDS = 20


def plan_connect_luns(name: str, storage: SharedLvm, server: str) -> Iterator[Command]:
    """Yield the commands that create a multipath device for each LUN. `server` is reachable."""
    # `multipath` fails without its driver, which nothing loads before multipathd starts.
    yield command("modprobe", "dm-multipath")
    for wwid in storage.wwids:
        # Multipath would take a disk of the node away from it, and remove its partitions.
        whole = require_absent(
            *("test", "-e", f"/dev/disk/by-id/scsi-{wwid}-part1"),
            otherwise=f"the disk {wwid} has partitions, but a shared volume group uses whole LUNs",
        )
        yield Command(("mkdir", "-p", str(_multipath_path(name).parent)), preconditions=(whole,))
        yield command("multipath", "-a", wwid)
    settings = render("agent/storages/multipath.conf", name=name, storage=storage)
    yield plan_replace_file(_multipath_path(name), settings, 0o644)
    yield from plan_hide_volumes(name, storage)
    yield command("systemctl", "start", "multipathd.service")
    yield command("multipathd", "reconfigure")
    if storage.portals:
        yield from _plan_login(name, storage, server)
    for wwid, device in zip(storage.wwids, storage.lun_paths, strict=True):
        appeared = require_output(
            *("udevadm", "wait", f"--timeout={DEVICE_SECONDS}", device),
            contains="",
            otherwise=f"the LUN {wwid} has not appeared; check its WWID, and that the storage "
            "server exports it to this node",
        )
        yield Command(("test", "-b", device), preconditions=(appeared,))


def plan_hide_volumes(name: str, storage: SharedGroup) -> Iterator[Command]:
    """Yield the commands that keep udev from examining the guests' volumes, until the next boot."""
    rules = render("agent/storages/guest-disks.rules", name=name, storage=storage)
    yield plan_replace_file(_rules_path(name), rules, 0o644)
    yield command("udevadm", "control", "--reload")


def _plan_login(name: str, storage: SharedLvm, server: str) -> Iterator[Command]:
    yield command("systemctl", "start", "iscsid.service")
    for portal in storage.portals:
        write = partial(_write_record, name, storage, portal)
        yield plan_described_call(write, f"write {_record_path(storage, portal)}")
        login = (*_iscsiadm_argv(storage, portal), "--login")
        # One path is enough. iscsid adds the others in the background.
        argv = ("timeout", str(LOGIN_SECONDS), *login) if portal == server else (*login, "-W")
        yield Command(argv, may_fail=True, warnings=r"iscsiadm: (initiator reported error \(2.*)")
    # A session that existed already does not know a new LUN.
    yield Command((*_iscsiadm_argv(storage, server), "--rescan"), may_fail=True)


def _write_record(name: str, storage: SharedLvm, portal: str) -> None:
    text = render("agent/storages/iscsi-node", name=name, storage=storage, portal=portal)
    write_atomically(_record_path(storage, portal), text + _render_chap(name, storage.username))


def plan_pool_login(name: str, storage: Iscsi) -> Iterator[Command]:
    """Yield the commands that log in with CHAP. libvirt's pool then uses the existing session."""
    # The record starts with the node's settings in iscsid.conf. Later lines take precedence.
    yield command(*_iscsiadm_argv(storage, storage.portal), "--op", "new")
    path = _record_path(storage, storage.portal)
    yield plan_described_call(partial(_append_chap, name, storage), f"add the login to {path}")
    exists = require_output("iscsiadm", "--mode", "session", contains=f" {storage.target} ")
    yield Command((*_iscsiadm_argv(storage, storage.portal), "--login"), reached=exists)


def _append_chap(name: str, storage: Iscsi) -> None:
    path = _record_path(storage, storage.portal)
    write_atomically(path, path.read_text() + _render_chap(name, storage.username))


def _render_chap(name: str, username: str | None) -> str:
    if not username:
        return ""
    password = registry.secret_path(name).read_text()
    return render("agent/storages/iscsi-chap", username=username, password=password)


def plan_logout(storage: Iscsi | SharedLvm) -> Iterator[Command]:
    """Yield the commands that end the target's sessions, and delete their records."""
    for portal, _ in storage.endpoints():
        yield Command((*_iscsiadm_argv(storage, portal), "--logout"), may_fail=True)
        yield Command((*_iscsiadm_argv(storage, portal), "--op", "delete"), may_fail=True)


def plan_disconnect_luns(name: str, storage: SharedLvm, *, log_out: bool) -> Iterator[Command]:
    """Yield the commands that remove the multipath devices. They fail if a LUN is in use."""
    for wwid, device in zip(storage.wwids, storage.lun_paths, strict=True):
        gone = require_absent("test", "-e", device, otherwise="")
        yield replace(command("multipath", "-f", wwid), reached=gone)
        yield Command(("multipath", "-w", wwid), may_fail=True)
    yield plan_delete_files(_multipath_path(name), _rules_path(name))
    if log_out:
        yield from plan_logout(storage)


def read_group_sizes(storage: SharedGroup) -> tuple[int, int]:
    """Return the volume group's capacity and used space in bytes. Raises SlipwayError."""
    fields = ("--noheadings", "--units", "b", "--nosuffix", "--options", "vg_size,vg_free")
    argv = storage.lvm_argv("vgs", *fields, storage.volume_group)
    size, free = map(int, run(argv, timeout=QUERY_SECONDS).stdout.split())
    return size, size - free


def has_sessions(storage: SharedLvm) -> bool:
    """Return whether the node has logged in to the target through each of the portals."""
    output = run(["iscsiadm", "--mode", "session"], check=False).stdout if storage.portals else ""
    rows = (line.split() for line in output.splitlines())
    found = {row[2].rpartition(",")[0] for row in rows if row[3:4] == [storage.target]}
    return all(found & _list_endpoints(portal, storage.port) for portal in storage.portals)


def _list_endpoints(portal: str, port: int) -> set[str]:
    """A session is listed with its address."""
    with suppress(socket.gaierror):
        return {format_endpoint(str(x[4][0]), port) for x in socket.getaddrinfo(portal, None)}
    return set()


def is_in_group(storage: SharedLvm, path: str) -> bool:
    """Return whether a LUN belongs to the storage's volume group already."""
    argv = storage.lvm_argv("pvs", "--noheadings", "--options", "vg_name", path)
    return run(argv, check=False, timeout=QUERY_SECONDS).stdout.strip() == storage.volume_group


def _iscsiadm_argv(storage: Iscsi | SharedLvm, portal: str) -> tuple[str, ...]:
    endpoint = format_endpoint(portal, storage.port)
    if isinstance(storage, Iscsi):
        endpoint += f",{POOL_PORTAL_GROUP}"
    return "iscsiadm", "--mode", "node", "--targetname", str(storage.target), "--portal", endpoint


def _record_path(storage: Iscsi | SharedLvm, portal: str) -> Path:
    name = f"{portal},{storage.port}"
    if isinstance(storage, Iscsi):
        name += f",{POOL_PORTAL_GROUP}/default"
    return ISCSI_RECORDS / str(storage.target) / name


def _multipath_path(name: str) -> Path:
    return Path(f"/etc/multipath/conf.d/slipway-{name}.conf")


def _rules_path(name: str) -> Path:
    # LVM's rules, which set the group's name, have the number 56.
    return Path(f"/run/udev/rules.d/57-slipway-{name}.rules")
