"""The part of the storage step that needs no hypervisor: it activates the local pools."""

from __future__ import annotations

from collections.abc import Mapping
from typing import assert_never

from agent.core.errors import OperatorRequiredError
from agent.core.obstacle import describe_error_with_remedy
from agent.core.process import run
from agent.lifecycle.first_boot.step import Step
from agent.node.disk.arrays import describe_degraded, list_arrays
from agent.node.storage import Directory, GuestStorage, LvmThin, Zfs
from agent.node.systemd import Systemd
from agent.storage import data_pools, system_space, thin

# These timers come with OpenZFS. Debian uses cron instead, which nodes do not have.
ZFS_TIMERS = ("zfs-scrub-monthly@{}.timer", "zfs-trim-monthly@{}.timer")


class LocalPoolsStep(Step):
    """Attaches the pools that the installer created, and protects them from filling up."""

    name = "storage"

    def __init__(
        self, storage: GuestStorage, data_pools: Mapping[str, GuestStorage], systemd: Systemd
    ) -> None:
        self.storage = storage
        self.data_pools = data_pools
        self.systemd = systemd
        every = (storage, *data_pools.values())
        self.datasets = [each.dataset for each in every if isinstance(each, Zfs)]
        self.thin_pools = [
            (each.volume_group, each.thin_pool)
            for each in every
            if isinstance(each, LvmThin) and each.thin_pool
        ]
        pools = sorted({dataset.partition("/")[0] for dataset in self.datasets})
        self.units = tuple(each.format(pool) for pool in pools for each in ZFS_TIMERS)

    def desired(self) -> object:
        return [each.model_dump(mode="json") for each in (self.storage, *self.data_pools.values())]

    def observe(self) -> tuple[str, ...]:
        return (*self._list_pool_problems(), *self.systemd.missing(self.units))

    def act(self) -> None:
        self.systemd.bring_up(self.units)
        self.systemd.prove(self.units)
        self._attach_all()
        system = system_space.system_dataset()
        if system and not system_space.has_reservation(system):
            system_space.reserve_space(system)
        for names in self.thin_pools:
            thin.enable_autoextend(*names)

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

    def _attach_all(self) -> None:
        """A pool that has lost its disks must not keep the others detached."""
        failures = []
        for name in self._list_detached_pools():
            try:
                self._attach(name)
            except OperatorRequiredError as error:
                failures.append(error)
        if failures:
            raise failures[0]

    def _attach(self, name: str) -> None:
        data_pools.attach_pool(self.data_pools[name])

    def _list_detached_pools(self) -> list[str]:
        pools = self.data_pools.items()
        return [name for name, pool in pools if not data_pools.is_imported_or_mounted(pool)]

    def _list_pool_problems(self) -> list[str]:
        missing = [f"the pool {name} is not attached" for name in self._list_detached_pools()]
        system = system_space.system_dataset()
        if system and not system_space.has_reservation(system):
            missing.append(f"no space is reserved for {system}")
        return missing + [
            f"the thin pool {group}/{pool} is not extended automatically"
            for group, pool in self.thin_pools
            if backing_store_exists(LvmThin(volume_group=group, thin_pool=pool))
            if not thin.has_autoextend(group, pool)
        ]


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
