"""A site's storage stack is built, installed through kexec from a rescue system, and serves NFS."""

from __future__ import annotations

import json
import shlex
import shutil
import subprocess
import sys
from dataclasses import replace

import pytest

from image.core.cache import hash_file
from image.serve.netboot_scripts import tree_digest
from image.serve.paths import OUT
from image.tryout.accelerator import add_slowed_clock_to_spec, detect_accelerator
from image.tryout.answers import format_answer_toml, make_answer
from image.tryout.install import (
    INSTALLER_FAILED,
    INSTALLER_MILESTONES,
    LOGIN_TIMEOUT,
    REBOOT_TIMEOUT,
    InstalledNode,
    find_free_port,
    make_node_spec,
    wait_for_milestones,
    wait_until_ready,
)
from image.tryout.layouts import LAYOUTS
from image.tryout.machine import QemuVm
from image.tryout.spec import DirectKernel, PortForward, UserNetwork
from image.tryout.wait import wait_until
from tests import site_stack
from tests.lab import nfs_client
from tests.lab.conftest import empty_folder
from tests.lab.live import PROMPT, SHORT
from tests.lab.storage_servers import NFS_PORT
from tests.lab.web_server import served
from tests.places import TOP

pytestmark = [pytest.mark.lab, pytest.mark.matrix]
LAYOUT = LAYOUTS["zfs-raid0"]
BUILT = OUT / f"stack-{site_stack.NAME}"
RESCUE_SECONDS = 1800


@pytest.fixture(scope="module")
def netboot():
    """The netboot files of the site's stack."""
    file = site_stack.write_site_stack(empty_folder("site-stack"))
    subprocess.run([sys.executable, "-m", "image", "build", "--stack", file], cwd=TOP, check=True)
    return BUILT / "netboot"


def make_spec():
    spec = make_node_spec("filer", "uefi", LAYOUT)
    (nic,) = spec.nics
    forwards = (*nic.network.forwards, PortForward(find_free_port(), NFS_PORT))
    return replace(spec, nics=(replace(nic, network=UserNetwork(forwards)),))


def install_through_kexec(spec, netboot, answer, accelerator, folder):
    """Follow docs/install.md. The live system's shell stands in for a hoster's rescue system."""
    with served(OUT) as url:
        medium = f"{url}/{netboot.relative_to(OUT)}"
        live = (
            f"boot=live nopersistence noeject console=ttyS0,115200 slipway.medium={medium} "
            f"slipway.medium-sha256={tree_digest(netboot)}"
        )
        parameters = (
            f"{live} slipway.answer={url}/{answer.relative_to(OUT)} "
            f"slipway.answer-sha256={hash_file(answer)}"
        )
        rescue = DirectKernel(
            netboot / "live/vmlinuz", f"{live} slipway.shell", netboot / "live/initrd.img"
        )
        spec = replace(spec, kernel=rescue, stop_at_reboot=True)
        with QemuVm(spec, folder / "disks", folder / "install", accelerator) as machine:
            serial = machine.serial
            serial.wait_for(PROMPT, RESCUE_SECONDS * spec.slowness, "the rescue system's shell")
            for command in (
                "nm-online --timeout 200",
                f"cd /tmp && curl -fsS -O {medium}/live/vmlinuz -O {medium}/live/initrd.img",
                f"kexec --load vmlinuz --initrd initrd.img --append {shlex.quote(parameters)}",
            ):
                status, output = serial.run(command, SHORT * spec.slowness)
                assert status == 0, output
            serial.send("kexec --exec\n")
            wait_for_milestones(serial, INSTALLER_MILESTONES, INSTALLER_FAILED, spec.slowness)
            machine.wait_for_reset(REBOOT_TIMEOUT)


@pytest.fixture(scope="module")
def filer(netboot, key):
    folder = empty_folder("other-stack")
    accelerator = detect_accelerator(netboot / "live/vmlinuz")
    spec = add_slowed_clock_to_spec(make_spec(), accelerator)
    answer = folder / "answer.toml"
    tables = make_answer(LAYOUT, key.public) | {"stack": {"profile": site_stack.NAME}}
    answer.write_text(format_answer_toml(tables))
    install_through_kexec(spec, netboot, answer, accelerator, folder)
    node = InstalledNode(spec, folder / "disks", key, accelerator, {})
    with node.boot(folder / "boot") as machine:
        wait_until_ready(machine)
        node.ssh.wait_until_up(LOGIN_TIMEOUT)
        yield node
    shutil.rmtree(node.home)


def test_another_host_reads_a_file_from_zfs_over_nfs(filer):
    port = filer.spec.forwarded(NFS_PORT)
    read = wait_until(
        lambda: nfs_client.read_file(port, "/srv/share/greeting"), 300, "NFS", where="filer"
    )
    assert read.decode() == site_stack.GREETING
    assert filer.ssh.output("findmnt", "--noheadings", "--output", "FSTYPE", "/srv/share") == "zfs"


def test_it_is_ready_without_a_hypervisor(filer):
    status = json.loads(filer.ssh.output("slipway", "status", "--json"))
    assert status["ready"]
    assert list(status["steps"]) == ["network", "time", "storage", "services", "secrets"]
    packages = filer.ssh.output("dpkg-query", "--show", "--showformat=${Package}\n").split()
    assert not [x for x in packages if x.startswith(("libvirt", "lxc", "qemu", "corosync"))]
    filer.ssh.run(["systemctl", "start", "slipway-verify-backups.service"])
    assert filer.ssh.output("systemctl", "--failed", "--no-legend") == ""


def test_missing_roles_are_no_problems_and_their_commands_say_so(filer):
    refused = filer.ssh.run(["slipway", "guest", "list"], check=False)
    assert refused.status == 1 and "needs the role hypervisor" in refused.stderr

    def read_report():
        overview = json.loads(filer.ssh.output("slipway", "overview", "--json"))
        health = overview["nodes"]["node1"]["parts"]["health"]["value"]
        return overview if health and health["time"] else None

    overview = wait_until(read_report, 600, "the first health check", where="filer", interval=10)
    parts = overview["cluster"]["parts"] | overview["nodes"]["node1"]["parts"]
    errors = {name: part["error"] for name, part in parts.items() if part["error"]}
    assert overview["alone"] and list(errors) == ["cluster"], errors
    assert parts["health"]["value"]["failed"] == {}
