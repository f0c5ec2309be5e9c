"""The storage step: configures the local guest storage for libvirt and LXC."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path
from typing import assert_never

from agent.core.errors import OperatorRequiredError
from agent.core.files import write_atomically
from agent.core.obstacle import describe_error_with_remedy
from agent.core.process import run
from agent.core.template import render
from agent.first_boot.step import Step
from agent.node import hypervisor
from agent.node.config import ZFS_POOL
from agent.node.disk.arrays import describe_degraded, list_arrays
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.node.systemd import Systemd
from agent.storages import connection, data_pools, system_space, thin, zvols
from agent.storages.data_pools import DATA_POOLS
from agent.storages.images import POOL_PATH, VmImageDirectoryMount

# The socket is enough: systemd starts libvirt on the first connection.
UNITS = ("libvirtd.socket",)
LOCAL_POOL = "local"
# These timers come with OpenZFS. Debian uses cron instead, which nodes do not have.
ZFS_TIMERS = ("zfs-scrub-monthly@{}.timer", "zfs-trim-monthly@{}.timer")
LXC_CONFIGURATION = Path("/etc/lxc/lxc.conf")


class LocalStorageStep(Step):
    """Defines libvirt's pools on the local storage, and sets LXC's default backing store."""

    name = "storage"

    def __init__(
        self,
        storage: GuestStorage,
        data_pools: Mapping[str, GuestStorage],
        systemd: Systemd,
        *,
        lxc_configuration: Path = LXC_CONFIGURATION,
    ) -> None:
        self.storage = storage
        self.data_pools = data_pools
        self.systemd = systemd
        self.lxc_configuration = lxc_configuration
        path = storage.path if isinstance(storage, Directory) else POOL_PATH
        self.images = (VmImageDirectoryMount(path, storage), *_thin_pools(data_pools))
        self.pools: dict[str, GuestStorage] = {
            LOCAL_POOL: Directory(path=path),
            **({ZFS_POOL: storage} if isinstance(storage, Zfs) else {}),
            **data_pools,
            **{each.path.name: Directory(path=each.path) for each in self.images[1:]},
        }
        self.datasets = [pool.dataset for pool in self.pools.values() if isinstance(pool, Zfs)]
        self.thin_pools = [
            (each.volume_group, each.thin_pool)
            for each in (storage, *data_pools.values())
            if isinstance(each, LvmThin) and each.thin_pool
        ]
        pools = sorted({dataset.partition("/")[0] for dataset in self.datasets})
        self.units = (*UNITS, *(each.format(pool) for pool in pools for each in ZFS_TIMERS))
        self.lxc_text = render("agent/etc/lxc/lxc.conf", storage=storage)

    def desired(self) -> object:
        pools = {name: pool.model_dump(mode="json") for name, pool in self.pools.items()}
        return {"pools": pools, "lxc": self.lxc_text}

    def observe(self) -> tuple[str, ...]:
        missing = [
            f"the pool {name} is not attached"
            for name, pool in self.data_pools.items()
            if not data_pools.is_imported_or_mounted(pool)
        ]
        missing += [line for images in self.images for line in images.missing()]
        missing += [
            f"volumes of {dataset} are not thin-provisioned"
            for dataset in self.datasets
            if not zvols.is_thin_for_new_zvols(dataset)
        ]
        system = system_space.system_dataset()
        if system and not system_space.has_reservation(system):
            missing.append(f"no space is reserved for {system}")
        missing += [
            f"the thin pool {group}/{pool} is not extended automatically"
            for group, pool in self.thin_pools
            if backing_store_exists(LvmThin(volume_group=group, thin_pool=pool))
            if not thin.has_autoextend(group, pool)
        ]
        missing += self.systemd.missing(self.units) or [
            line for name in self.pools for line in hypervisor.list_pool_problems(name)
        ]
        if not self._lxc_is_configured():
            missing.append(f"{self.lxc_configuration} is missing or out of date")
        return tuple(missing)

    def act(self) -> None:
        self.systemd.bring_up(self.units)
        self.systemd.prove(self.units)
        for pool in self.data_pools.values():
            if not data_pools.is_imported_or_mounted(pool):
                data_pools.attach_pool(pool)
        late = [images for images in self.images if images.missing()]
        for images in late:
            images.make()
        for dataset in self.datasets:
            zvols.enable_thin_for_new_zvols(dataset)
        system = system_space.system_dataset()
        if system and not system_space.has_reservation(system):
            system_space.reserve_space(system)
        for names in self.thin_pools:
            thin.enable_autoextend(*names)
        for name, pool in self.pools.items():
            hypervisor.register_pool(name, pool)
        if late:
            connection.start_autostart_vms()
        if not self._lxc_is_configured():
            write_atomically(self.lxc_configuration, self.lxc_text)

    def prove(self) -> str:
        for storage in (self.storage, *self.data_pools.values()):
            if not backing_store_exists(storage):
                raise OperatorRequiredError(
                    f"the configured guest storage is missing: {storage!r}",
                    hint="check the disks, then run: systemctl restart slipway-agent",
                )
        try:
            return "; ".join(describe_degraded(list_arrays()))
        except Exception as error:
            # This is only a note, and must not keep the node from becoming ready.
            reason = describe_error_with_remedy(error).what
            return f"the redundancy of the disks cannot be checked: {reason}"

    def _lxc_is_configured(self) -> bool:
        try:
            return self.lxc_configuration.read_text() == self.lxc_text
        except FileNotFoundError:
            return False


def _thin_pools(data_pools: Mapping[str, GuestStorage]) -> Iterator[VmImageDirectoryMount]:
    for name, pool in data_pools.items():
        if isinstance(pool, LvmThin):
            yield VmImageDirectoryMount(DATA_POOLS / name, pool)


def backing_store_exists(storage: GuestStorage) -> bool:
    """Return whether the guest storage that the installer created exists. Raises ToolMissing."""
    match storage:
        case LvmThin(volume_group=group, thin_pool=""):
            return run(["vgs", group], check=False).status == 0
        case LvmThin(volume_group=group, thin_pool=pool):
            fields = run(
                ["lvs", "--noheadings", "--options", "segtype", f"{group}/{pool}"], check=False
            )
            return fields.status == 0 and fields.stdout.strip() == "thin-pool"
        case Zfs(dataset=dataset):
            return run(["zfs", "list", "-H", "-o", "name", dataset], check=False).status == 0
        case Directory(path=path):
            return path.is_dir()
        case _:
            assert_never(storage)
