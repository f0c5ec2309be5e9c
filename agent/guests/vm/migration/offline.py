"""Copies the local volumes of a stopped VM to another member.

The bytes pass unchanged, so a qcow2 image keeps its snapshots. They use libvirt's TLS connection,
or rsync over SSH for a dedicated network or a bandwidth limit, which libvirt's upload lacks.
"""

from __future__ import annotations

import os
import shlex
from dataclasses import dataclass
from functools import partial
from pathlib import Path

from agent.cluster.network.libvirt import member_uri
from agent.cluster.pacemaker.cib import Cib
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.command_plan import Command, command, plan_call, plan_described_call
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.preconditions import Precondition, require_absent, require_output
from agent.core.process import run
from agent.guests.vm.migration.channel import acting_as_administrator
from agent.guests.vm.migration.target import UploadRequest, offer_upload
from agent.guests.vm.migration.uploads import RSYNC_MODULE
from agent.ha.replication.jobs import has_replicated, replicate_guest
from agent.ha.transfers.model import Route
from agent.node import hypervisor
from agent.node.hypervisor import Volume
from agent.ownership.keys import make_guest_key
from agent.runtime.dispatch import router
from agent.runtime.dispatch.ssh_sessions import make_session_key
from agent.storage.volumes.meters import meter_reading
from agent.storage.volumes.operations import FlushRequest, flush_volume

LIBVIRT_LOGS = Path("/var/log/libvirt/qemu")


@dataclass(frozen=True)
class LocalVolume:
    """A volume to copy. `size` is the length of its file or device, whatever its format is."""

    pool: str
    name: str
    path: Path
    size: int
    is_file: bool

    @property
    def as_raw(self) -> Volume:
        """The volume to create on the target node."""
        return Volume(self.pool, self.name, self.size, "raw")


def read_local_volume(volume: Volume) -> LocalVolume:
    """Measure a volume of this node. Raises OSError, SlipwayError."""
    path = Path(hypervisor.find_volume_path(volume.pool, volume.name))
    with path.open("rb") as file:
        return LocalVolume(
            volume.pool, volume.name, path, file.seek(0, os.SEEK_END), path.is_file()
        )


def require_not_started(name: str) -> Precondition:
    """Require that a VM does not start from now on, however briefly. libvirt logs every start."""
    log, otherwise = LIBVIRT_LOGS / f"{name}.log", f"{name} has started during its migration"
    query = ("stat", "--format=log of %s bytes", log)
    if not log.exists():
        return require_absent(*query, otherwise=otherwise)
    return require_output(
        *query, contains=f"log of {log.stat().st_size} bytes", otherwise=otherwise
    )


def plan_replication(name: str, node: str) -> Command:
    """Plan to update a member's replica. A run skips a member that is shutting down."""

    def replicate() -> None:
        if not has_replicated(
            make_guest_key("vm", name),
            node,
            Cib(),
            partial(replicate_guest, name, ClusterSnapshot()),
        ):
            raise SlipwayError(
                f"the replica of {name} on {node} could not be brought up to date",
                hint="see: slipway replicate list",
                code=ErrorCode.UNAVAILABLE,
            )

    return plan_call(replicate, "replicate", "run", name)


def plan_upload(vm: str, volume: LocalVolume, node: str, route: Route) -> tuple[Command, ...]:
    """Plan to fill a VM's new volume on a member, and to flush it there."""
    place = ("--pool", volume.pool, "--vol", volume.name, "--file", volume.path)
    sparse = ("--sparse",) if volume.is_file else ()
    upload = command("virsh", "--connect", member_uri(node), "vol-upload", *place, *sparse)
    if route != Route():
        upload = Command(
            (*build_rsync_argv(volume, route), f"{route.address or node}:{volume.path}"),
            call=partial(_send_with_rsync, vm, volume, node, route),
        )
    flush = plan_described_call(partial(_flush, volume, node), f"flush {volume.path} on {node}")
    # The first call finds another path before the long copy.
    return flush, meter_reading(upload, f"Copying {volume.name} to {node}", volume.path), flush


def build_rsync_argv(volume: LocalVolume, route: Route) -> tuple[str, ...]:
    """Return the command that sends a volume into an existing one, without the destination."""
    kind = ("--sparse",) if volume.is_file else ("--copy-devices", "--write-devices")
    limit = (f"--bwlimit={route.bandwidth_mib}M",) if route.bandwidth_mib else ()
    # rsync sends holes as zeros, which compression removes.
    how = ("--inplace", "--whole-file", "--ignore-times", "--compress", "--compress-choice=lz4")
    return "rsync", *how, "--copy-links", *kind, *limit, str(volume.path)


def _send_with_rsync(vm: str, volume: LocalVolume, node: str, route: Route) -> None:
    with make_session_key() as key, acting_as_administrator():
        request = UploadRequest(vm=vm, storage=volume.pool, name=volume.name, key=key.public)
        offer = router.call(offer_upload, request, node)
        key.trust(offer)
        ssh = shlex.join((*key.ssh, *(f"-o{x}" for x in route.build_ssh_options(node))))
        destination = f"{node}::{RSYNC_MODULE}/{offer.path.name}"
        run((*build_rsync_argv(volume, route), f"--rsh={ssh}", destination))


def _flush(volume: LocalVolume, node: str) -> None:
    there = router.call(flush_volume, FlushRequest(storage=volume.pool, name=volume.name), node)
    if there.path != volume.path:
        raise SlipwayError(
            f"the storage {volume.pool} has another location on {node}: {there.path}",
            hint="a VM's disks need the same paths on both nodes",
            code=ErrorCode.CONFLICT,
        )
    if there.size < volume.size:
        raise SlipwayError(f"{volume.name} has only {there.size} of {volume.size} bytes on {node}")
