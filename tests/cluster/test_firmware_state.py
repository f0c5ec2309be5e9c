"""A UEFI VM keeps its TPM state and UEFI variables wherever it goes in a cluster of three.

The guest itself writes a text into a UEFI variable and into an NV index of its TPM before each
step, and reads both afterwards. The text is new each time, so that older state does not pass.
The shared storage is one folder of this host, mounted in every node.
"""

from __future__ import annotations

import struct
from collections.abc import Iterator
from dataclasses import dataclass

import pytest

from image.tryout.wait import wait_until
from tests.cluster.channels import list_open_old_ports
from tests.cluster.guests import Shell
from tests.cluster.laboratory import Laboratory, wait_online
from tests.cluster.members import (
    MOVED_SECONDS,
    NAS,
    Members,
    boot_with_share,
    define,
    running,
    start_hosts,
    wait_for_ha,
    wait_for_owner,
    wait_running,
)
from tests.cluster.node import Node
from tests.lab.guests import FOLDER, LOGS, Guests
from tests.lab.tiny_guest import COMMAND_LINE, pack_initrd

pytestmark = [pytest.mark.lab, pytest.mark.matrix]

COPIES = "var/lib/slipway/definitions"
UUID = "6f1c2a34-5b6d-4e7f-8a90-0000000000aa"
DOMAIN = f"""<domain type='qemu'>
  <name>win</name>
  <uuid>{UUID}</uuid>
  <memory unit='MiB'>384</memory>
  <os firmware='efi'>
    <type arch='x86_64' machine='q35'>hvm</type>
    <firmware><feature enabled='no' name='secure-boot'/></firmware>
    <kernel>{FOLDER}/kernel</kernel><initrd>{FOLDER}/initrd</initrd>
    <cmdline>{COMMAND_LINE}</cmdline>
  </os>
  <features><acpi/></features>
  <devices>
    <disk type='file' device='disk'>
      <driver name='qemu' type='qcow2'/>
      <source file='{NAS}/win.qcow2'/>
      <target dev='vda' bus='virtio'/>
    </disk>
    <serial type='pty'><log file='{LOGS}/win.log'/></serial>
    <tpm model='tpm-tis'><backend type='emulator' version='2.0'/></tpm>
  </devices>
</domain>
"""
VARIABLES = "/sys/firmware/efi/efivars"
# Linux lets variables with the GUID of its crash logs be rewritten without chattr.
VARIABLE = f"{VARIABLES}/Test-cfc8fc79-be2e-4ddc-97f0-9f98bfe298a0"
# Non-volatile, and accessible at boot and at run time.
ATTRIBUTES = struct.pack("<I", 7)
# TPM 2.0, part 3: the owner hierarchy with its empty password, and an NV index for it.
OWNER, INDEX, SIZE = 0x40000001, 0x01000001, 16
PASSWORD = struct.pack(">IIHBH", 9, 0x40000009, 0, 0, 0)


def tpm_command(code: int, handles: list[int], parameters: bytes) -> str:
    """Return the guest's shell command that sends a command to its TPM and prints the answer."""
    body = struct.pack(f">{len(handles)}I", *handles) + PASSWORD + parameters
    command = struct.pack(">HII", 0x8002, 10 + len(body), code) + body
    answer = "dd bs=4096 count=1 <&3 2>/dev/null"
    return f"{{ {printf(command)} >&3; {answer}; echo; }} 3<>/dev/tpm0"


def printf(content: bytes) -> str:
    return "printf '" + "".join(f"\\{byte:03o}" for byte in content) + "'"


NV_DEFINE = tpm_command(0x12A, [OWNER], struct.pack(">HHIHIHH", 0, 14, INDEX, 11, 0x20002, 0, SIZE))
NV_READ = tpm_command(0x14E, [OWNER, INDEX], struct.pack(">HH", SIZE, 0))


@dataclass
class Guest:
    """The VM `win`. text: what it has written last."""

    members: Members
    text: str = ""

    def run(self, node: Node, command: str) -> str:
        return Guests(Shell(node)).run("win", command)

    def wait_for_boot(self, node: Node) -> None:
        Guests(Shell(node)).wait_for("win")
        self.run(node, f"mount -t efivarfs none {VARIABLES}")

    def forget_consoles(self) -> None:
        for node in self.members:
            (node.root / LOGS.lstrip("/") / "win.log").write_text("")

    def write(self, node: Node, text: str) -> None:
        self.text = text.ljust(SIZE, "-")
        content = self.text.encode()
        self.run(node, f"{printf(ATTRIBUTES + content)} >{VARIABLE}")
        parameters = struct.pack(">H", SIZE) + content + struct.pack(">H", 0)
        self.run(node, tpm_command(0x137, [OWNER, INDEX], parameters))
        self.check(node)

    def check(self, node: Node) -> None:
        assert self.text in self.run(node, f"cat {VARIABLE}; echo"), "UEFI variables"
        assert self.text in self.run(node, NV_READ), "TPM state"

    def place(self) -> Node:
        """Wait until the VM runs on a node that is on, and return that node."""

        def found() -> Node | None:
            return next((node for node in self.members if node.life and running(node)), None)

        return wait_until(found, MOVED_SECONDS, "the VM to run", where="the cluster")


@pytest.fixture(scope="module")
def guest(lab: Laboratory, tmp_path_factory: pytest.TempPathFactory) -> Iterator[Guest]:
    """The VM runs on the first member, outside HA, and has written its first text."""
    nas = lab.folder / "nas"
    nas.mkdir()
    members = first, second, third = tuple(boot_with_share(lab, x, nas) for x in (1, 2, 3))
    lab.form(members, lab.kit([1, 2, 3], ha=True))
    start_hosts(members)
    initrd = pack_initrd(first.root, tmp_path_factory.mktemp("guest"), "efivarfs")
    for node in members:
        Guests(Shell(node)).prepare(initrd)
    first.run(["qemu-img", "create", "-f", "qcow2", f"{NAS}/win.qcow2", "8M"])
    define(first, DOMAIN)
    wait_for_owner(third, "win", "node1")
    made = Guest(members)
    made.forget_consoles()
    first.run(["virsh", "start", "win"])
    made.wait_for_boot(first)
    made.run(first, NV_DEFINE)
    made.write(first, "installed")
    yield made


def state_sent(source: Node, target: Node) -> bool | None:
    """Whether the target has a bundle with the source's present files."""
    script = (
        "import sys; sys.path.insert(0, '/usr/lib/slipway')\n"
        "from agent.guest_model import firmware, vm\n"
        "from agent.ownership.bundles import list_bundles\n"
        f"files = firmware.read_state(vm.Vm(open('/{COPIES}/vm-win.xml').read()))\n"
        "sys.exit(files != list_bundles()['vm-win'][-1].read())"
    )
    name = f"{COPIES}/vm-win@{source.name}.firmware"
    saved = source.run(["python3", "-c", script], check=False).status == 0
    sent, arrived = source.root / name, target.root / name
    return (saved and arrived.exists() and sent.read_bytes() == arrived.read_bytes()) or None


def test_a_restart_under_ha_keeps_the_state_and_the_newest_disk(guest: Guest) -> None:
    """The VM was started without persistent_state, like those that run during an upgrade."""
    first = guest.members[0]
    first.run(["slipway", "ha", "add", "win"])
    wait_for_ha(first, "win", "node1")
    guest.write(first, "before restart")
    overlay = f"vda,file={NAS}/overlay.qcow2"
    snapshot = ["snapshot-create-as", "win", "--disk-only", "--no-metadata", "--diskspec", overlay]
    first.run(["virsh", *snapshot])
    guest.forget_consoles()
    first.run(["virsh", "destroy", "win"])
    node = guest.place()
    guest.wait_for_boot(node)
    guest.check(node)
    assert f"{NAS}/overlay.qcow2" in node.run(["virsh", "domblklist", "win"]).stdout


def test_a_live_migration_keeps_the_state(guest: Guest) -> None:
    source = guest.place()
    target = next(node for node in guest.members if node is not source)
    wait_for_ha(source, "win", source.name)
    guest.write(source, "before migration")
    source.run(["slipway", "migrate", "win", target.name])
    wait_for_ha(source, "win", target.name)
    assert "live migration from" in target.run(["cat", "/var/log/pacemaker/pacemaker.log"]).stdout
    guest.check(target)


def test_a_failover_keeps_the_state(guest: Guest) -> None:
    failed = guest.place()
    guest.write(failed, "before failure")
    others = [node for node in guest.members if node is not failed]
    for other in others:
        wait_until(lambda to=other: state_sent(failed, to), 120, "the state", where=other.name)
    guest.forget_consoles()
    failed.power_off()
    node = guest.place()
    guest.wait_for_boot(node)
    guest.check(node)
    guest.write(node, "after failure")
    # It returns with older state, and receives the newer one.
    failed.boot()
    wait_online(node, {each.name for each in guest.members}, MOVED_SECONDS)
    wait_until(lambda: state_sent(node, failed), MOVED_SECONDS, "the state", where=failed.name)


def test_the_state_is_secret(guest: Guest) -> None:
    for node in guest.members:
        bundles = list((node.root / COPIES).glob("*.firmware"))
        assert {(path.stat().st_uid, path.stat().st_mode & 0o777) for path in bundles} == {
            (0, 0o600)
        }
        told = node.run(["cibadmin", "--query"]).stdout + node.run(["journalctl"]).stdout
        assert guest.text not in told
        assert not list_open_old_ports(node)


def test_an_offline_migration_keeps_the_state(guest: Guest) -> None:
    """The target still has older files from when the VM ran there."""
    source = guest.place()
    target = next(node for node in guest.members if node is not source)
    source.run(["slipway", "ha", "remove", "win"])
    guest.write(source, "before offline")
    source.run(["virsh", "destroy", "win"])
    source.run(["slipway", "guest", "sync"])
    source.run(["slipway", "migrate", "win", target.name])
    guest.forget_consoles()
    target.run(["virsh", "start", "win"])
    guest.wait_for_boot(target)
    guest.check(target)
    assert "slipway-" not in target.run(["virsh", "pool-list", "--all"]).stdout


def test_a_restore_on_another_node_keeps_the_state(guest: Guest) -> None:
    source = guest.place()
    target = next(node for node in reversed(guest.members) if node is not source)
    guest.write(source, "before backup")
    source.run(["mkdir", f"{NAS}/backups"])
    source.run(["slipway", "backup", "run", "win", "--to", f"{NAS}/backups"])
    source.run(["virsh", "destroy", "win"])
    source.run(["virsh", "undefine", "win", "--nvram", "--tpm"])
    wait_for_owner(target, "win", "")
    target.run(["slipway", "backup", "restore", "win", "--from", f"{NAS}/backups"])
    # A restore omits files that the VM would write on the node, and the test reads this one.
    target.run(["virt-xml", "win", "--edit", "--serial", f"log.file={LOGS}/win.log"])
    guest.forget_consoles()
    target.run(["virsh", "start", "win"])
    wait_running(target, "win")
    guest.wait_for_boot(target)
    guest.check(target)
