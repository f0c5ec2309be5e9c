"""The machine of `./build.sh try --awkward` becomes ready without an operator."""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from image.tryout.answers import make_answer
from image.tryout.awkward import CLOCK_ERROR_SECONDS, make_quirky_hardware_spec, poll_until_ready
from image.tryout.install import install_node, make_node_spec
from image.tryout.qemu_command import Accelerator
from image.tryout.ssh import SshKeyPair
from tests.lab.conftest import LAYOUT
from tests.lab.planned_network import find_unplanned

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_no_serial_port_a_fast_clock_no_time_server_and_the_network_of_lxc(
    built_iso: Path, accelerator: Accelerator, key: SshKeyPair, folder: Path
) -> None:
    spec = make_quirky_hardware_spec(make_node_spec("awkward", "uefi", LAYOUT))
    wanted = make_answer(LAYOUT, key.public, dhcp=True)
    node, _ = install_node(spec, wanted, built_iso, key, accelerator, folder)
    with node.boot(folder / "boot") as machine:
        poll_until_ready(node, machine)
        output = node.ssh.output
        assert output("cat", "/sys/class/tty/console/active") == "tty0"
        assert "ttyS" not in output("cat", "/proc/cmdline")
        error = int(output("date", "+%s")) - time.time()
        assert error == pytest.approx(CLOCK_ERROR_SECONDS, abs=600)
        assert find_unplanned(output) == []
        lines = output("ip", "-4", "-brief", "address", "show", "scope", "global").splitlines()
        assert [line.split()[::2] for line in lines] == [["vmbr0", "10.0.3.15/24"]]
