"""Volumes on servers that QEMU connects to itself: Ceph RBD and GlusterFS."""

from __future__ import annotations

import json
from collections.abc import Set
from dataclasses import dataclass, replace
from urllib.parse import quote

from agent.core.command_plan import Command, command, destructive_command, plan_create_with_undo
from agent.core.ports import format_host
from agent.core.preconditions import require_absent
from agent.storage.model import Gluster, Rbd, secret_id
from agent.storage.registry import secret_path
from agent.storage.sources import DeviceSource
from agent.storage.space import Space, measure_network_pool
from agent.storage.volumes.images import ImageVolume
from agent.storage.volumes.model import MIB, RAW, Ability, Commands, Image, Volume, VolumeInfo


@dataclass(frozen=True, kw_only=True)
class NetworkVolume(ImageVolume):
    """A volume without a path on the node. libvirt deletes it."""

    def measure_space(self) -> Space | None:
        return measure_network_pool(self.storage)

    def plan_delete(self, seen: VolumeInfo) -> Commands:
        delete = destructive_command(
            *self._delete_argv(), preconditions=[self._require_unchanged(seen)]
        )
        return *self._plan_refresh(), delete

    def _delete_argv(self) -> tuple[str, ...]:
        return "virsh", "vol-delete", "--pool", self.storage, "--vol", self.name

    def is_unique(self, identity: str) -> bool:
        return False

    def _read_identity(self, size: int) -> str:
        # Neither libvirt nor qemu-img reports an identifier of such a volume.
        return f'"virtual-size": {size},'


@dataclass(frozen=True, kw_only=True)
class RbdVolume(NetworkVolume):
    """An image in a Ceph pool. Its snapshots and linked clones are Ceph's own."""

    GRANULARITY = MIB

    server: Rbd

    @property
    def source(self) -> DeviceSource:
        return DeviceSource(
            protocol="rbd",
            name=f"{self.server.pool}/{self.name}",
            format=self.format,
            hosts=self.server.monitors,
            username=self.server.username,
            secret=secret_id(self.storage),
        )

    @property
    def image(self) -> Image:
        key = f"key-{secret_id(self.storage)}"
        # With port 0, Ceph tries its default ports.
        monitors = [{"host": host, "port": "0"} for host in self.server.monitors]
        place = {"pool": self.server.pool, "image": self.name, "server": monitors}
        file = {"driver": "rbd", **place, "user": self.server.username, "key-secret": key}
        return Image(
            "json:" + json.dumps({"driver": self.format, "file": file}, separators=(",", ":")),
            self.format,
            (f"secret,id={key},format=base64,file={secret_path(self.storage)}",),
        )

    @property
    def description(self) -> str:
        return f"an RBD image in the format {self.format}"

    @property
    def lacks(self) -> Set[Ability]:
        return frozenset() if self.format == RAW else {Ability.SNAPSHOT}

    def plan_allocate(self, size: int) -> Commands:
        capacity = ("--capacity", f"{self.round_size(size)}B", "--format", RAW)
        return self._plan_create("vol-create-as", "--name", self.name, *capacity)

    def plan_link(self, base: Volume, size: int) -> Commands:
        # libvirt protects a snapshot of the base that has its current contents, and clones that.
        return self._plan_create("vol-clone", "--vol", base.name, "--newname", self.name)

    def _plan_create(self, verb: str, *options: str) -> Commands:
        create = plan_create_with_undo(
            "virsh", verb, "--pool", self.storage, *options, undo=self._delete_argv()
        )
        return *self._plan_refresh(), create

    def _delete_argv(self) -> tuple[str, ...]:
        return *super()._delete_argv(), "--delete-snapshots"


@dataclass(frozen=True, kw_only=True)
class GlusterVolume(NetworkVolume):
    """A file in a GlusterFS volume. `host` is a server that is reachable."""

    server: Gluster
    host: str

    @property
    def source(self) -> DeviceSource:
        name = f"{self.server.volume}/{self.name}"
        return DeviceSource(
            protocol="gluster", name=name, format=self.format, hosts=self.server.servers
        )

    @property
    def image(self) -> Image:
        return Image(f"gluster://{format_host(self.host)}/{quote(self.source.name)}", self.format)

    @property
    def description(self) -> str:
        return f"a {self.format} file on GlusterFS"

    def plan_allocate(self, size: int) -> Commands:
        return self._plan_create(size)

    def plan_link(self, base: Volume, size: int) -> Commands:
        if Ability.LINK in self.lacks:
            self._refuse("cannot be a linked clone")
        return self._plan_create(size, "-b", base.image.location, "-F", base.format)

    def _plan_create(self, size: int, *options: str) -> Commands:
        """libvirt cannot create such a file, and qemu-img would overwrite an existing one."""
        refresh = ("virsh", "pool-refresh", "--pool", self.storage)
        free = require_absent(
            *("virsh", "vol-key", "--pool", self.storage, "--vol", self.name),
            otherwise=f"{self} already exists",
        )
        create = plan_create_with_undo(
            *("qemu-img", "create", "-q", "-f", self.format, *options),
            *(self.image.location, str(self.round_size(size))),
            undo=self._delete_argv(),
        )
        # libvirt deletes only a volume that it has listed.
        listed = Command(refresh, undo=refresh)
        return command(*refresh), replace(create, preconditions=(free,)), listed
