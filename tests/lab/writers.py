"""Guests that number their writes, and cost a node next to nothing.

Each reads the last number from its disk, writes the next, and then says it on its console, of which
each node keeps what it has heard; "+" when it starts, and "-" when it ends in order. So a number is
said twice when a write was lost, or the guest has run twice.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from dataclasses import dataclass
from pathlib import Path
from tempfile import TemporaryDirectory

from agent.core.process import run
from agent.guests.templates.store import STORE_DIR
from image.tryout.wait import wait_until
from tests.lab.containers import Containers
from tests.lab.guests import BOOT_LIMIT
from tests.lab.login import Login

IMAGES = "/var/lib/libvirt/images"
LOG = "/var/log/writer-{}.log"
MACHINE = """<domain type='qemu'><name>{name}</name><memory unit='MiB'>16</memory>
<os><type arch='x86_64' machine='q35'>hvm</type></os><features><acpi/></features>
<devices>{disk}<serial type='file'><source path='{log}' append='on'/></serial></devices></domain>"""
DISK = """<disk type='{kind}' device='disk'><driver name='qemu' type='{form}' cache='none'/>
{source}<target dev='vda' bus='virtio'/></disk>"""
INIT = """exec >/dev/console
trap 'over=1' TERM
echo +
while [ -z "$over" ]; do
    number=0
    [ ! -e /number ] || read -r number </number
    echo $((number + 1)) >/number
    printf '%04X\\n' $((number + 1))
    sleep 1
done
echo -
"""
# Of the node's own shell: Debian's takes an emulated node minutes to unpack, and to replicate.
TEMPLATE = f"""cd {STORE_DIR}
[ ! -e writer ] || exit 0
tree=$(mktemp -d)
mkdir -p writer/1 $tree/dev $tree/proc $tree/sys
cat >$tree/writer
tar -chf writer/1/amd64.tar -C $tree dev proc sys writer /bin/sh /bin/sleep \\
    $(ldd /bin/sh | grep -o '/[^ ]*')
sha256sum writer/1/amd64.tar >>SHA256SUMS
"""


def locate_number(number: int) -> int:
    """Return the offset at which a scattering VM writes a number: 32 in each of 64 times 4 MiB."""
    return ((number // 32 % 64 + 1) * 8192 + number % 8192) * 512


def make_disk(path: Path, *, scatter: bool = False) -> Path:
    """Write the raw disk of such a machine.

    scatter: it writes 18 numbers a second, and each also at `locate_number`. Enlarge its disk.
    """
    run(
        [
            "as",
            "--32",
            *(["--defsym=SCATTER=1"] if scatter else []),
            "-o",
            path,
            Path(__file__).with_name("writer.s"),
        ]
    )
    run(["objcopy", "--only-section=.text", "--output-target=binary", "--pad-to=0x100000", path])
    return path


def define_machine(node: Login, name: str, shared: str = "") -> None:
    """A machine with a disk in `local`. shared: or another one, see `served` and `in_file`."""
    file = f"{IMAGES}/{name}.qcow2"
    if not shared:
        with TemporaryDirectory() as folder:
            node.copy(make_disk(Path(folder, "disk")), "/root/writer")
        node.run(["qemu-img", "convert", "-f", "raw", "-O", "qcow2", "/root/writer", file])
        node.run(["virsh", "pool-refresh", "local"])
    text = MACHINE.format(name=name, disk=shared or in_file(file, "qcow2"), log=LOG.format(name))
    node.run(["virsh", "define", "/dev/stdin"], input=text)


def served(socket: str) -> str:
    """A machine's disk of `make_disk`, behind a socket of NBD."""
    source = f"<source protocol='nbd'><host transport='unix' socket='{socket}'/></source>"
    return DISK.format(kind="network", form="raw", source=source)


def in_file(path: str, form: str = "raw") -> str:
    """The same in a file of the node."""
    return DISK.format(kind="file", form=form, source=f"<source file='{path}'/>")


def create_container(node: Login, name: str, *options: str) -> None:
    """A container whose only program writes."""
    node.run(["sh", "-ec", TEMPLATE], input=INIT)
    Containers(node).slipway("create", name, "--template", "writer/1/amd64", *options)
    lines = "lxc.init.cmd = /bin/sh /writer\nlxc.signal.halt = SIGTERM\n"
    lines += f"lxc.console.logfile = {LOG.format(name)}\n"
    node.run(["tee", "--append", f"/var/lib/lxc/{name}/config"], input=lines)


def running(node: Login, *, check: bool = False) -> list[str]:
    """The machines and containers that run there. Without `check`, a failed query lists none."""
    lists = (["virsh", "list", "--name"], ["lxc-ls", "--running", "-1"])
    return sorted(name for argv in lists for name in node.run(argv, check=check).stdout.split())


@dataclass(frozen=True)
class LoggedWrites:
    """All that a guest has said."""

    numbers: list[int]
    starts: int
    ends: int


def read_writes(nodes: Iterable[Login], name: str) -> LoggedWrites:
    logs = (node.run(["cat", LOG.format(name)], check=False).stdout for node in nodes)
    # The last line may be on its way.
    words = [word for log in logs for word in log.rpartition("\n")[0].split()]
    numbers = sorted(int(word, 16) for word in words if word not in "+-")
    return LoggedWrites(numbers, words.count("+"), words.count("-"))


def next_write(nodes: Sequence[Login], name: str) -> LoggedWrites:
    """The same, once it has written again."""
    before = read_writes(nodes, name).numbers

    def more() -> LoggedWrites | None:
        now = read_writes(nodes, name)
        return now if now.numbers != before else None

    return wait_until(more, BOOT_LIMIT * nodes[0].patience, "a write", where=name)


def starts(nodes: Sequence[Login], *names: str) -> list[int]:
    """How often each guest has started. It writes on, has always ended in order, and no write of it
    was lost or made twice.
    """
    found = []
    for name in names:
        now = next_write(nodes, name)
        assert now.numbers == list(range(1, len(now.numbers) + 1)), name
        assert now.ends == now.starts - 1, name
        found.append(now.starts)
    return found
