"""Boots the VM, and has it run each test of this directory. Its console is in out/lab/kernel."""

import json
import shutil
import socket
from contextlib import ExitStack
from pathlib import Path

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from image.tryout.accelerator import detect_accelerator
from image.tryout.iso import OUT
from image.tryout.machine import QemuVm
from image.tryout.spec import DirectKernel, DiskSpec, NicSpec, SocketNetwork, UserNetwork, VmSpec
from tests.kernel import CHAP_TARGET, DISKS, OTHER_HOST, PORT, SAN_TARGET, boot_files
from tests.lab import storage_servers as servers
from tests.unit.agent.own_node import own_network

FOLDER = OUT / "lab/kernel"
WORK = FOLDER / "work"
PARAMETERS = "console=ttyS0 quiet panic=-1 mitigations=off init_on_alloc=0 net.ifnames=0"
SECONDS, LUN_BYTES = 1800, 512 << 20
MACHINE = pytest.StashKey()


class Machine:
    """The VMs and their servers, in a network namespace of their own."""

    def __init__(self):
        self.stack, self.ports, self.secrets = ExitStack(), {}, {}

    def boot(self):
        shutil.rmtree(FOLDER, ignore_errors=True)
        WORK.mkdir(parents=True)
        self.stack.callback(shutil.rmtree, WORK)
        self.stack.enter_context(own_network())
        run(["ip", "link", "set", "lo", "up"])
        run(["ip", "address", "add", OTHER_HOST, "dev", "lo"])
        self.listener = self.stack.enter_context(socket.socket(socket.AF_UNIX))
        self.listener.bind(f"\0{PORT}")
        self.listener.listen()
        self.files = boot_files.build_layer(WORK), boot_files.build_initrd(WORK)

    def start_vm(self, node):
        accelerator, enter = detect_accelerator(boot_files.KERNEL_IMAGE), self.stack.enter_context
        enter(QemuVm(describe_vm(node, *self.files), WORK / node, FOLDER / node, accelerator))
        connection = enter(self.listener.accept()[0])
        connection.settimeout(SECONDS)
        self.ports[node] = enter(connection.makefile("rw"))
        self.receive_result(node)

    def run(self, node, order):
        """Have a VM run a test or call a function. It is started when it is first needed."""
        if node not in self.ports:
            self.start_vm(node)
        print(json.dumps(order), file=self.ports[node], flush=True)
        return self.receive_result(node)

    def receive_result(self, node):
        while "result" not in (message := json.loads(self.ports[node].readline())):
            print(json.dumps(self.answer(message)), file=self.ports[node], flush=True)
        return message["result"]

    def answer(self, message):
        if pool := message.get("objects"):
            listing = ["rados", "--conf", WORK / "ceph/ceph.conf", "--pool", pool, "ls"]
            return run(listing, timeout=SECONDS).stdout.split()
        if (kind := message.get("server")) and kind not in self.secrets:
            self.secrets[kind] = self.start_server(kind)
        return self.secrets[kind] if kind else self.run("node2", message["call"])

    def start_server(self, kind):
        """Return the secret of its account."""
        folder, enter = WORK / kind, self.stack.enter_context
        if kind == "ceph":
            return enter(servers.ceph(folder, OTHER_HOST))
        if kind == "cephfs":
            return enter(servers.cephfs(WORK / "ceph"))
        if kind == "iscsi":
            enter(servers.iscsi(folder, LUN_BYTES))
            add_san_target(folder)
            add_chap_target(folder)
        else:
            enter({"nfs": servers.nfs, "smb": servers.smb}[kind](folder))
        return servers.PASSWORD


def add_san_target(folder):
    administer = ["tgtadm", "--lld", "iscsi", "--tid", "2", "--op"]
    run([*administer, "new", "--mode", "target", "-T", SAN_TARGET])
    for number in "12":
        run(["truncate", f"--size={LUN_BYTES}", folder / number])
        run([*administer, "new", "--mode", "logicalunit", "--lun", number, "-b", folder / number])
    run([*administer, "bind", "--mode", "target", "-I", "ALL"])
    portal = f"portal={OTHER_HOST}:{servers.ISCSI_PORT}"
    run(["tgtadm", "--lld", "iscsi", "--op", "new", "--mode", "portal", "--param", portal])


def add_chap_target(folder):
    administer = ["tgtadm", "--lld", "iscsi", "--tid", "3", "--op"]
    run([*administer, "new", "--mode", "target", "-T", CHAP_TARGET])
    run(["truncate", "--size=64M", folder / "chap"])
    run([*administer, "new", "--mode", "logicalunit", "--lun", "1", "-b", folder / "chap"])
    account = ["--mode", "account", "--user", servers.ACCOUNT]
    run(["tgtadm", "--lld", "iscsi", "--op", "new", *account, "--password", servers.PASSWORD])
    run([*administer, "bind", *account])
    run([*administer, "bind", "--mode", "target", "-I", "ALL"])


def describe_vm(node, layer, initrd):
    layers = (*boot_files.LAYERS, layer)
    drives = (f"file={each},if=virtio,format=raw,readonly=on" for each in layers)
    return VmSpec(
        node,
        memory_mib=3072,
        # The layers are the only virtio disks, so they keep their names.
        disks=tuple(DiskSpec(f"blank{x}", 1 << 30, bus="nvme") for x in range(DISKS)),
        nics=(
            NicSpec("52:54:00:00:00:01", UserNetwork()),
            NicSpec(f"52:54:00:00:01:0{node[-1]}", SocketNetwork(7000)),
        ),
        kernel=DirectKernel(boot_files.KERNEL_IMAGE, f"{PARAMETERS} node={node}", initrd),
        extra=(
            *(word for drive in drives for word in ("-drive", drive)),
            *("-chardev", f"socket,id=port,path={PORT},abstract=on"),
            # QEMU polls the queues of all possible ports at every event.
            *("-device", "virtio-serial,max_ports=2"),
            *("-device", f"virtserialport,chardev=port,name={PORT}"),
            # Two USB devices with the same IDs.
            *("-device", "usb-tablet,bus=usb.0") * 2,
        ),
    )


def is_kernel_test(item):
    return item is not None and item.path.parent == Path(__file__).parent


def run_inside(item):
    config = item.config
    if MACHINE not in config.stash:
        config.stash[MACHINE] = Machine()
        config.stash[MACHINE].boot()
    for data in config.stash[MACHINE].run("node1", f"{item.parent.nodeid}::{item.name}"):
        data |= {"nodeid": item.nodeid, "location": item.location}
        yield config.hook.pytest_report_from_serializable(config=config, data=data)


def pytest_runtest_protocol(item, nextitem):
    if not is_kernel_test(item):
        return None
    item.ihook.pytest_runtest_logstart(nodeid=item.nodeid, location=item.location)
    try:
        reports = list(run_inside(item))
    except (OSError, ValueError, SlipwayError) as error:
        text, nextitem = f"the VM has failed: {error!r}; see {FOLDER}", None
        keywords = dict.fromkeys(item.keywords, 1)
        reports = [pytest.TestReport(item.nodeid, item.location, keywords, "failed", text, "call")]
    for report in reports:
        item.ihook.pytest_runtest_logreport(report=report)
    item.ihook.pytest_runtest_logfinish(nodeid=item.nodeid, location=item.location)
    if not is_kernel_test(nextitem):
        pytest_sessionfinish(item.session)
    return True


def pytest_sessionfinish(session):
    if machine := session.config.stash.get(MACHINE, None):
        del session.config.stash[MACHINE]
        machine.stack.close()
