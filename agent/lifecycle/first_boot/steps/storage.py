"""The storage step: configures the local guest storage for libvirt and LXC."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from pathlib import Path

from agent.core.files import write_atomically
from agent.core.template import render
from agent.guests.late_storages import start_guests_on_pool
from agent.lifecycle.first_boot.steps.pools import LocalPoolsStep
from agent.node import hypervisor
from agent.node.config import ZFS_POOL
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.node.systemd import Systemd
from agent.storage import connection, zvols
from agent.storage.data_pools import DATA_POOLS
from agent.storage.images import POOL_PATH, VmImageDirectoryMount

# The socket is enough: systemd starts libvirt on the first connection.
UNITS = ("libvirtd.socket",)
LOCAL_POOL = "local"
LXC_CONFIGURATION = Path("/etc/lxc/lxc.conf")


class LocalStorageStep(LocalPoolsStep):
    """Defines libvirt's pools on the local storage, and sets LXC's default backing store."""

    def __init__(
        self,
        storage: GuestStorage,
        data_pools: Mapping[str, GuestStorage],
        systemd: Systemd,
        *,
        lxc_configuration: Path = LXC_CONFIGURATION,
    ) -> None:
        super().__init__(storage, data_pools, systemd)
        self.lxc_configuration = lxc_configuration
        path = storage.path if isinstance(storage, Directory) else POOL_PATH
        self.images = (VmImageDirectoryMount(path, storage), *_thin_pools(data_pools))
        self.pools: dict[str, GuestStorage] = {
            LOCAL_POOL: Directory(path=path),
            **({ZFS_POOL: storage} if isinstance(storage, Zfs) else {}),
            **data_pools,
            **{each.path.name: Directory(path=each.path) for each in self.images[1:]},
        }
        self.units = (*UNITS, *self.units)
        self.lxc_text = render("agent/etc/lxc/lxc.conf", storage=storage)

    def desired(self) -> object:
        pools = {name: pool.model_dump(mode="json") for name, pool in self.pools.items()}
        return {"pools": pools, "lxc": self.lxc_text}

    def observe(self) -> tuple[str, ...]:
        missing = self._list_pool_problems()
        missing += [line for images in self.images for line in images.missing()]
        missing += [
            f"volumes of {dataset} are not thin-provisioned"
            for dataset in self.datasets
            if not zvols.is_thin_for_new_zvols(dataset)
        ]
        missing += self.systemd.missing(self.units) or [
            line for name in self.pools for line in hypervisor.list_pool_problems(name)
        ]
        if not self._lxc_is_configured():
            missing.append(f"{self.lxc_configuration} is missing or out of date")
        return tuple(missing)

    def act(self) -> None:
        super().act()
        late = [images for images in self.images if images.missing()]
        for images in late:
            images.make()
        for dataset in self.datasets:
            zvols.enable_thin_for_new_zvols(dataset)
        for name, pool in self.pools.items():
            hypervisor.register_pool(name, pool)
        if late:
            connection.start_autostart_vms()
        if not self._lxc_is_configured():
            write_atomically(self.lxc_configuration, self.lxc_text, mode=0o644)

    def _attach(self, name: str) -> None:
        """The pool's guests start even if the step then fails for another pool."""
        super()._attach(name)
        for images in self.images:
            if images.storage == self.data_pools[name]:
                images.make()
        hypervisor.register_pool(name, self.pools[name])
        start_guests_on_pool(name, self.data_pools[name], self.pools[name])

    def _lxc_is_configured(self) -> bool:
        try:
            return self.lxc_configuration.read_text() == self.lxc_text
        except FileNotFoundError:
            return False


def _thin_pools(data_pools: Mapping[str, GuestStorage]) -> Iterator[VmImageDirectoryMount]:
    for name, pool in data_pools.items():
        if isinstance(pool, LvmThin):
            yield VmImageDirectoryMount(DATA_POOLS / name, pool)
