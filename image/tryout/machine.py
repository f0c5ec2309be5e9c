"""A running emulated server: its QEMU process, its monitor and its serial console."""

from __future__ import annotations

import shlex
import shutil
import subprocess
import tempfile
import time
from collections.abc import Callable
from contextlib import suppress
from datetime import UTC, datetime
from pathlib import Path
from socket import AF_UNIX, SOCK_STREAM, socket
from types import TracebackType
from typing import Self

from agent.core.process import run
from image.tryout.dilation import wrap_with_slowed_clock
from image.tryout.errors import EmulationError
from image.tryout.qemu_command import FIRMWARE, Accelerator, make_qemu_command, make_rtc_arguments
from image.tryout.qmp import QmpClient
from image.tryout.serial import ConsoleLine, SerialConsole
from image.tryout.spec import NicSpec, VmPaths, VmSpec
from image.tryout.wait import wait_until
from image.tryout.write_cache import WriteCache

# Timeouts in seconds for QEMU itself, not for the system that runs in it.
START_TIMEOUT = 30.0
STOP_TIMEOUT = 30.0
SAVE_TIMEOUT = 120.0


class QemuVm:
    """A running QEMU VM. As a context manager, it is powered off at the end of the block.

    Its serial log, last screenshot and command line remain in the log directory.
    """

    def __init__(
        self,
        spec: VmSpec,
        home: Path,
        logs: Path,
        accelerator: Accelerator,
        *,
        power_on: float | None = None,
        on_line: Callable[[ConsoleLine], None] | None = None,
    ) -> None:
        """Create any missing disks in `home`, and start the VM.

        Args:
            power_on: The time.monotonic() from which console times are counted; default: now.
            on_line: Called with each console line.

        Raises:
            EmulationError: QEMU does not start.
        """
        self.spec = spec
        self.paths = VmPaths(home, logs, Path(tempfile.mkdtemp(prefix="lab-")))
        home.mkdir(parents=True, exist_ok=True)
        logs.mkdir(parents=True, exist_ok=True)
        create_disks(spec, self.paths)
        self._caches = (
            [
                WriteCache(self.paths.disk(disk), disk.size, self.paths.served_disk(disk))
                for disk in spec.disks
            ]
            if spec.write_cache
            else []
        )
        now = datetime.now(UTC)
        argv = make_qemu_command(spec, self.paths, accelerator) + make_rtc_arguments(spec, now)
        argv = wrap_with_slowed_clock(argv, spec.dilation, now)
        if not spec.outlive:
            argv = ["setpriv", "--pdeathsig", "KILL", "--", *argv]
        self._process = self._start(argv)
        try:
            self.qmp = wait_until(self._connect, START_TIMEOUT, "QEMU's monitor", where=spec.name)
            self.power_on = time.monotonic() if power_on is None else power_on
            self.connect_serial(on_line)
            for nic in spec.nics:
                if not nic.plugged:
                    self.plug_cable(nic, plugged=False)
            if spec.incoming:
                wait_until(
                    self._is_state_loaded, SAVE_TIMEOUT, "the memory to be loaded", where=spec.name
                )
            if not spec.is_off:
                self.resume()
        except BaseException:
            self._kill()
            raise

    def __enter__(self) -> Self:
        return self

    def __exit__(
        self,
        kind: type[BaseException] | None,
        error: BaseException | None,
        traceback: TracebackType | None,
    ) -> None:
        if self._process.returncode is None:
            self.stop()

    def wait_for_reset(self, limit: float) -> None:
        """Wait until the VM reboots. `limit` is in seconds of VM time.

        Raises:
            EmulationError: The VM powered off instead, or the timeout expired.
        """
        limit *= self.spec.slowness
        if not self.spec.stop_at_reboot:
            self.qmp.wait_event("RESET", limit, guest=True)
            return
        reason = self.qmp.wait_event("SHUTDOWN", limit)["reason"]
        if reason != "guest-reset":
            raise EmulationError(
                f"the machine did not restart but ended: {reason}", where=self.spec.name
            )

    def wait_for_power_off(self, limit: float) -> None:
        """Wait until the VM powers itself off, for `limit` seconds of VM time."""
        self.qmp.wait_event("SHUTDOWN", limit * self.spec.slowness, reason="guest-shutdown")

    def reset(self) -> None:
        """Reset the VM immediately, as its reset button would."""
        self.qmp.execute("system_reset")

    def pause(self) -> None:
        """Pause the VM's CPUs. Its network and its clock stop with them."""
        self.qmp.execute("stop")

    def resume(self) -> None:
        self.qmp.execute("cont")

    def screenshot(self, name: str = "screen.png") -> Path:
        """Save a screenshot in the log directory, and return its path."""
        path = (self.paths.logs / name).resolve()
        self.qmp.execute("screendump", filename=str(path), format="png")
        return path

    def plug_usb(self, name: str, image: Path, *, writable: bool = False) -> None:
        """Attach an image file as a USB drive."""
        file = {"driver": "file", "filename": str(image)}
        options = {"driver": "raw", "node_name": name, "read_only": not writable, "file": file}
        self.qmp.execute("blockdev-add", **options)
        self.qmp.execute("device_add", driver="usb-storage", bus="usb.0", id=name, drive=name)

    def unplug_usb(self, name: str, limit: float = 30.0) -> None:
        """Detach a USB drive that `plug_usb` attached."""
        self.qmp.execute("device_del", id=name)
        self.qmp.wait_event("DEVICE_DELETED", limit, device=name)
        self.qmp.execute("blockdev-del", node_name=name)

    def plug_cable(self, nic: NicSpec, *, plugged: bool) -> None:
        """Connect or disconnect a NIC's cable."""
        self.qmp.execute("set_link", name=self.nic_name(nic), up=plugged)

    def save_memory(self, path: Path) -> None:
        """Pause the VM and save its state, without the disks, for a spec's `incoming`.

        Raises:
            EmulationError: Saving failed or timed out.
        """
        self.qmp.execute("stop")
        self.qmp.execute("migrate", uri=f"file:{path}")

        def end() -> str | None:
            status = str(self.qmp.execute("query-migrate")["status"])
            return status if status in ("completed", "failed") else None

        status = wait_until(end, SAVE_TIMEOUT, "the memory to be saved", where=str(path))
        if status != "completed":
            raise EmulationError(f"the memory was not saved: {status}", where=self.spec.name)

    def stop(self) -> None:
        """Take a last screenshot, then cut the VM's power."""
        # Clean up even if the VM has already exited or hangs.
        with suppress(EmulationError, OSError, subprocess.TimeoutExpired):
            self.screenshot()
            # Drop the caches first, because QEMU flushes everything when it exits.
            for cache in self._caches:
                cache.lose()
            self.qmp.execute("quit")
            self._process.wait(STOP_TIMEOUT)
        self._disconnect()
        self._kill()

    def leave(self) -> None:
        """Disconnect from a VM with `outlive`, which keeps running after this program exits."""
        self._disconnect()
        # The destructor of Popen would complain about a child that still runs.
        self._process.returncode = 0

    def connect_serial(self, on_line: Callable[[ConsoleLine], None] | None = None) -> None:
        """Connect to the serial console, until `serial.close`. `Serial` calls `on_line`."""
        console = socket(AF_UNIX, SOCK_STREAM)
        console.connect(str(self.paths.serial))
        self.serial = SerialConsole(console, self.power_on, name=self.spec.name, on_line=on_line)

    def writes(self, disk: str = "") -> int:
        """Return the number of writes and trims since power-on, for one disk or for all."""
        devices = self.qmp.execute("query-blockstats")
        counted = [each["stats"] for each in devices if disk in ("", each["device"])]
        return sum(each["wr_operations"] + each["unmap_operations"] for each in counted)

    def slow_down(self, disk: str, rate: int) -> None:
        """Limit a disk's writes to `rate` bytes per second; 0 removes the limit."""
        # The limits are total, read and write bytes, then the same for requests. The QMP command
        # cannot be used, because its argument names contain "_".
        self.qmp.monitor(f"block_set_io_throttle {disk} 0 0 {rate} 0 0 0")

    def nic_name(self, nic: NicSpec) -> str:
        """Return the ID that QEMU knows a NIC by."""
        return f"net{self.spec.nics.index(nic)}"

    def _start(self, argv: list[str]) -> subprocess.Popen[bytes]:
        (self.paths.logs / "command").write_text(shlex.join(argv) + "\n")
        with (self.paths.logs / "qemu.log").open("wb") as output:
            # In its own session, QEMU does not receive Ctrl-C; this program stops it instead.
            return subprocess.Popen(
                argv, stdin=subprocess.DEVNULL, stdout=output, stderr=output, start_new_session=True
            )

    def _kill(self) -> None:
        for cache in self._caches:
            cache.lose()
        self._process.kill()
        self._process.wait()
        shutil.rmtree(self.paths.sockets)

    def _disconnect(self) -> None:
        self.serial.close()
        self.qmp.close()

    def _is_state_loaded(self) -> bool | None:
        # QEMU ignores an earlier `cont`, because the saved VM was paused.
        return self.qmp.execute("query-status")["status"] != "inmigrate" or None

    def _connect(self) -> QmpClient | None:
        if self._process.poll() is not None:
            output = (self.paths.logs / "qemu.log").read_text(errors="replace").strip()
            raise EmulationError("QEMU does not start", where=self.spec.name, hint=output)
        try:
            return QmpClient(self.paths.monitor)
        except (OSError, EmulationError):
            # QEMU listens before it has checked all of its arguments, and may still exit.
            return None


def create_disks(spec: VmSpec, paths: VmPaths) -> None:
    """Create the disk images and the UEFI variable store, unless they exist."""
    for disk in spec.disks:
        image = paths.disk(disk)
        if not image.exists():
            backing = ["-b", str(disk.backing.resolve()), "-F", "qcow2"] if disk.backing else []
            run(["qemu-img", "create", "-q", "-f", "qcow2", *backing, image, str(disk.size)])
    files = FIRMWARE.get(spec.firmware)
    if files and not paths.firmware_variables.exists():
        run(["qemu-img", "convert", "-O", "qcow2", files.variables, paths.firmware_variables])
