"""Synchronizes a VM's firmware files on this node with its newest bundle.

The files are authoritative while the VM runs here, and afterwards until another node takes it over.
Otherwise the bundle is. Nothing here calls libvirt, so libvirt's hooks can use all of it.
"""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

from agent.core.files import write_atomically
from agent.core.lock import file_lock
from agent.guest_model import firmware
from agent.guest_model.disk_locations import is_shared
from agent.guest_model.vm import Vm
from agent.ownership import archive, query
from agent.ownership.bundles import (
    SUFFIX,
    BundleVersion,
    FirmwareBundle,
    list_bundles,
    write_bundle,
)
from agent.ownership.keys import make_guest_key
from agent.storage import registry
from agent.storage.sources import DeviceSource

LOCK_DIR = Path("/run/slipway/firmware")


@dataclass(frozen=True)
class FirmwareState:
    """The firmware state of one VM on the node `own`. Methods raise SlipwayError and OSError."""

    vm: Vm
    own: str

    @property
    def key(self) -> str:
        """The VM's key."""
        return make_guest_key("vm", self.vm.name)

    def newest(self) -> FirmwareBundle | None:
        """Return the newest bundle that this node has."""
        return max(self._bundles(), default=None)

    def begin(self, announced: BundleVersion) -> None:
        """Make the files here outrank every bundle: HA is about to manage the VM."""
        with self._locked() as newest:
            highest = max(announced, newest.version) if newest else announced
            self._write(highest.next_epoch(), self._read_files())

    def save_running(self, announced: BundleVersion, still_runs: Callable[[], bool]) -> None:
        """Bundle the files of a VM that runs here, and take it over if it ran elsewhere before."""
        with self._locked() as newest:
            if newest and newest.node == self.own and newest.version >= announced:
                self._save_changes(newest)
            # The VM may have migrated since the caller checked, and the bundle may be from its new
            # node.
            elif still_runs():
                highest = max(announced, newest.version) if newest else announced
                self._write(highest.next_epoch(), self._read_files())

    def save_stopped(self) -> None:
        """Bundle the files of a stopped VM, if it ran here last."""
        with self._locked() as newest:
            if newest and newest.node == self.own:
                self._save_changes(newest)
            elif self._ran_here_before_bundles() and (files := self._read_files()):
                self._write((newest.version if newest else BundleVersion()).next_epoch(), files)

    def install(self) -> None:
        """Give a stopped VM the newest state. Files that it replaces are kept for 30 days."""
        self.save_stopped()
        with self._locked() as newest:
            if newest is None:
                return
            files, state = self._read_files(), newest.read()
            changed = {
                name: content for name, content in state.items() if files.get(name) != content
            }
            if newest.node == self.own:
                # libvirt deletes the TPM state of a VM that was started without persistent_state.
                changed = {name: content for name, content in changed.items() if name not in files}
            elif changed.keys() & files.keys():
                stamp = time.strftime("%Y%m%dT%H%M%SZ", time.gmtime())
                kept = archive.ARCHIVE_DIR / f"{self.key}.{stamp}{SUFFIX}.tar"
                write_atomically(kept, firmware.pack(files))
            firmware.write_state(self.vm, changed)

    def _ran_here_before_bundles(self) -> bool:
        """An owner that has run the VM without writing a bundle has the newest files."""
        return (query.HA_MARKER_DIR / self.key).exists() and all(
            bundle.node != self.own for bundle in self._bundles()
        )

    def _save_changes(self, newest: FirmwareBundle) -> None:
        before = newest.read()
        now = before | self._read_files()
        if now != before:
            self._write(newest.version.next_change(), now)

    def _read_files(self) -> dict[str, bytes]:
        return read_unshared_firmware_files(self.vm)

    def _write(self, version: BundleVersion, state: Mapping[str, bytes]) -> None:
        write_bundle(self.key, self.own, self.vm.uuid, version, state)

    def _bundles(self) -> list[FirmwareBundle]:
        found = list_bundles(self.key).get(self.key, [])
        return [bundle for bundle in found if bundle.uuid == self.vm.uuid]

    @contextmanager
    def _locked(self) -> Iterator[FirmwareBundle | None]:
        with lock_firmware(self.key):
            yield self.newest()


@contextmanager
def lock_firmware(key: str) -> Iterator[None]:
    """Keep other processes from changing a VM's bundles and firmware files."""
    LOCK_DIR.mkdir(mode=0o700, parents=True, exist_ok=True)
    with file_lock(LOCK_DIR / key):
        yield


def read_unshared_firmware_files(vm: Vm) -> dict[str, bytes]:
    """Return the part of a VM's firmware state that other nodes cannot reach. Raises OSError.

    An empty file, as a power cut leaves it, counts as missing.
    """
    files, storages = firmware.state_files(vm), registry.load()
    return {
        name: content
        for name, content in firmware.read_state(vm).items()
        if content and not is_shared(DeviceSource(str(files[name])), storages)
    }
