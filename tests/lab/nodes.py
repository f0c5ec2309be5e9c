"""What only tests do with an emulated node: choose boot entries, add guests, power it off."""

from __future__ import annotations

from dataclasses import replace

from image.tryout.answers import ADDRESS
from image.tryout.fleet import make_fleet_specs
from image.tryout.install import InstalledNode
from image.tryout.layouts import HOME_CLUSTER_LAYOUT
from image.tryout.machine import QemuVm
from image.tryout.spec import UserNetwork, VmSpec
from image.tryout.ssh import SshLogin

# The first address for guests of a node that has a fixed one.
GUESTS_START = "10.0.2.100"
# A system with much to write out takes its time.
POWER_OFF_LIMIT = 300.0
# Its last byte is 1 while Secure Boot is on.
SECURE_BOOT = "/sys/firmware/efi/efivars/SecureBoot-8be4df61-93ca-11d2-aa0d-00e098032b8c"
# How many of the installer's milestones are over when the image is about to be unpacked.
DISKS_READY = 3
# The boot menu's entries, and the keys that choose them.
NODE_ENTRY = "Boot the node that is installed on this server"
INSTALL_KEY, SECOND_LINE_KEY, RESCUE_KEY = "i", "2", "r"


def with_guests(spec: VmSpec) -> VmSpec:
    """The machine of a node with a fixed address; DHCP offers its guests others."""
    nics = tuple(
        (
            replace(nic, network=_for_guests(nic.network))
            if isinstance(nic.network, UserNetwork)
            else nic
        )
        for nic in spec.nics
    )
    return replace(spec, nics=nics)


def _for_guests(network: UserNetwork) -> UserNetwork:
    own = ADDRESS.partition("/")[0]
    forwards = tuple(replace(forward, address=own) for forward in network.forwards)
    return replace(network, forwards=forwards, dhcp_start=GUESTS_START)


def power_off(node: InstalledNode, machine: QemuVm) -> None:
    """Let the node shut down. The login may end before the command answers."""
    node.ssh.run(["systemctl", "--no-block", "poweroff"], check=False)
    machine.wait_for_power_off(POWER_OFF_LIMIT)


def request_reboot(machine: QemuVm, ssh: SshLogin) -> None:
    """Begin a reboot. Unread lines on the console would pass for those of the next boot."""
    machine.serial.skip_output()
    # The login may end before the command answers.
    ssh.run(["systemctl", "--no-block", "reboot"], check=False)


def home_specs() -> tuple[VmSpec, ...]:
    """Three machines with a disk for ZFS and memory for guests."""
    specs = make_fleet_specs(3, "uefi", HOME_CLUSTER_LAYOUT)
    return tuple(replace(spec, memory_mib=3072, write_cache=True) for spec in specs)
