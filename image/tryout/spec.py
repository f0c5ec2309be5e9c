"""The hardware of an emulated server, as data."""

from __future__ import annotations

from dataclasses import dataclass
from pathlib import Path
from typing import Literal

from image.tryout.dilation import SlowedVmClock

MIB = 1 << 20
GIB = 1 << 30

FirmwareName = Literal["bios", "uefi", "uefi-sb"]
Bus = Literal["virtio", "scsi", "nvme", "ata"]


@dataclass(frozen=True)
class DiskSpec:
    """A disk, which is created at the VM's first start and kept for later starts.

    Attributes:
        size: The size in bytes.
        sector: The logical and physical sector size in bytes; ATA supports only 512.
        backing: A read-only image with the disk's initial content.
    """

    name: str
    size: int = 40 * GIB
    serial: str = ""
    bus: Bus = "virtio"
    sector: int = 512
    backing: Path | None = None


@dataclass(frozen=True)
class PortForward:
    """A TCP port on the host's loopback address that is forwarded to a port of the VM.

    Attributes:
        address: The VM's IP address; default: the first one that DHCP offers.
    """

    host: int
    guest: int
    address: str = ""


@dataclass(frozen=True)
class UserNetwork:
    """QEMU's user-mode network, by default 10.0.2.0/24 and fec0::/64.

    The gateways are 10.0.2.2 and fec0::2, and the DNS server is 10.0.2.3.

    Attributes:
        ipv4: If false, the network is IPv6-only and ports cannot be forwarded.
        dhcp_start: The first address that DHCP offers; default: 10.0.2.15.
        wire: Add a socket on which a test can send and receive raw frames.
        cidr: Replaces 10.0.2.0/24.
        isolated: Block all outgoing traffic except replies on forwarded ports.
    """

    forwards: tuple[PortForward, ...] = ()
    ipv4: bool = True
    dhcp_start: str = ""
    wire: bool = False
    cidr: str = ""
    isolated: bool = False


@dataclass(frozen=True)
class SocketNetwork:
    """An Ethernet segment shared by all VMs on this host that use the same UDP port."""

    port: int


@dataclass(frozen=True)
class TapNetwork:
    """A tap device on the host."""

    tap: str


@dataclass(frozen=True)
class NicSpec:
    """A virtio NIC.

    Attributes:
        plugged: The cable is connected when the VM starts.
        boot: BIOS boots from this NIC before any disk. UEFI keeps its own boot order between
            starts.
    """

    mac: str
    network: UserNetwork | SocketNetwork | TapNetwork
    plugged: bool = True
    boot: bool = False


@dataclass(frozen=True)
class RemovableDriveSpec:
    """A read-only CD or USB drive. With `boot`, the firmware boots from it."""

    image: Path
    kind: Literal["cdrom", "usb"] = "cdrom"
    boot: bool = True


@dataclass(frozen=True)
class DirectKernel:
    """A kernel that QEMU loads directly, bypassing the boot loader."""

    image: Path
    command_line: str
    initrd: Path | None = None


@dataclass(frozen=True)
class VmSpec:
    """The hardware and the behavior of an emulated server.

    Attributes:
        cpus: Use 1 if possible. Emulated CPUs wait for each other on a busy host, and QEMU has
            aborted while one of two CPUs scanned the PCI bus.
        stop_at_reboot: When the VM resets, pause it and emit SHUTDOWN instead of rebooting.
        incoming: A state from `Machine.save_memory` of an identical VM, to resume from.
        second_line: The console is on the second serial port, and the first is unconnected.
        serial_port: If false, the VM has no serial port and its console stays silent.
        rtc_offset: The seconds by which the hardware clock is fast.
        outlive: The VM may outlive this program, and exits when it powers off. Other VMs exit with
            the program, and stay paused after a power-off.
        dilation: See image.tryout.dilation.
        write_cache: Disks lose unflushed writes at a power cut; see image.tryout.write_cache.
        extra: Additional QEMU arguments.
        is_off: The VM stays paused until it is resumed.
    """

    name: str
    firmware: FirmwareName = "bios"
    memory_mib: int = 2048
    cpus: int = 1
    disks: tuple[DiskSpec, ...] = ()
    nics: tuple[NicSpec, ...] = ()
    media: tuple[RemovableDriveSpec, ...] = ()
    kernel: DirectKernel | None = None
    stop_at_reboot: bool = False
    incoming: Path | None = None
    second_line: bool = False
    serial_port: bool = True
    rtc_offset: int = 0
    outlive: bool = False
    dilation: SlowedVmClock | None = None
    write_cache: bool = False
    extra: tuple[str, ...] = ()
    is_off: bool = False

    @property
    def slowness(self) -> int:
        """Host seconds per second of VM time."""
        return self.dilation.factor if self.dilation else 1

    def forwarded(self, guest_port: int) -> int:
        """Return the host port that is forwarded to this port of the VM. Raises KeyError."""
        for nic in self.nics:
            if isinstance(nic.network, UserNetwork):
                for forward in nic.network.forwards:
                    if forward.guest == guest_port:
                        return forward.host
        raise KeyError(guest_port)


@dataclass(frozen=True)
class VmPaths:
    """The directories of an emulated server.

    Attributes:
        home: Disks and UEFI variables, which are kept between starts.
        logs: The logs of the current start.
        sockets: The monitor and console sockets. The path must be short, because a socket's path is
            limited to 107 characters.
    """

    home: Path
    logs: Path
    sockets: Path

    def disk(self, disk: DiskSpec) -> Path:
        return self.home / f"{disk.name}.qcow2"

    def served_disk(self, disk: DiskSpec) -> Path:
        """Return the NBD socket of a disk with a write cache; see image.tryout.write_cache."""
        return self.sockets / disk.name

    @property
    def firmware_variables(self) -> Path:
        return self.home / "firmware-variables.qcow2"

    @property
    def monitor(self) -> Path:
        return self.sockets / "monitor"

    @property
    def serial(self) -> Path:
        return self.sockets / "serial"

    def wire(self, nic: str) -> tuple[Path, Path]:
        """Return the two sockets for a NIC's raw frames: the test's and the VM's."""
        return self.sockets / f"{nic}-test", self.sockets / f"{nic}-machine"

    @property
    def serial_log(self) -> Path:
        return self.logs / "serial.log"
