"""`slipway try --bmc`: `slipway serve install` takes emulated servers from off to ready."""

from __future__ import annotations

import json
import os
import shutil
import sys
import time
import tomllib
from collections.abc import Sequence
from contextlib import ExitStack
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

import tomlkit

from agent.bmc.model import BootDevice
from agent.core.http_session import create_session
from agent.core.process import run
from image.serve.certificate import load_self_signed
from image.serve.paths import OUT
from image.tryout.accelerator import create_slowed_vm_clock, detect_accelerator
from image.tryout.bmc import USERNAME, EmulatedBmc, serve_bmc
from image.tryout.dilation import DILATION_FACTOR
from image.tryout.errors import EmulationError
from image.tryout.install import LOGIN_TIMEOUT, SSH_PORT
from image.tryout.machine import QemuVm
from image.tryout.netboot_cluster import (
    make_netboot_specs,
    make_node_address,
    make_serial,
    make_site_file,
    wait_for_ha_and_all_members,
)
from image.tryout.netboot_server import PASSWORD, TOP
from image.tryout.segment import HOST_ADDRESS, enter_test_network_namespace
from image.tryout.single_node import describe_host
from image.tryout.spec import FirmwareName, TapNetwork
from image.tryout.ssh import SshLogin, ensure_key_pair

# QEMU's IDs of the devices that Redfish can boot from.
DOWNLOAD_SECONDS = 600
DEVICES = {"Pxe": "net0-device", "Cd": "virtual-cd"}
# Emulated servers that share two cores can be silent for long.
BOOT_TIMEOUT = 3600


@dataclass
class QemuBmc(EmulatedBmc):
    """The BMC of a VM, which is paused while it is off."""

    machine: QemuVm = field(kw_only=True)

    def start(self, device: str) -> None:
        # QEMU hands the boot order to the firmware at a reset, so the next one has none.
        self._set_boot_index(device, 0)
        self.machine.reset()
        self.machine.qmp.wait_event("RESET", LOGIN_TIMEOUT, guest=False)
        self._set_boot_index(device, -1)
        self.machine.resume()

    def stop(self) -> None:
        self.machine.pause()

    def load(self, url: str) -> None:
        self.machine.qmp.execute("eject", id=DEVICES["Cd"], force=True)
        if url:
            copy = self.machine.paths.home / "virtual-cd.iso"
            with create_session(DOWNLOAD_SECONDS) as session, copy.open("wb") as target:
                response = session.get(url, stream=True)
                response.raise_for_status()
                shutil.copyfileobj(response.raw, target)
            medium = {"filename": str(copy), "format": "raw"}
            self.machine.qmp.execute("blockdev-change-medium", id=DEVICES["Cd"], **medium)

    def _set_boot_index(self, device: str, index: int) -> None:
        if device in DEVICES:
            self.machine.qmp.execute(
                "qom-set", path=DEVICES[device], property="bootindex", value=index
            )


def make_rack_site_file(
    public_key: str, boot: BootDevice, fingerprint: str, urls: Sequence[str]
) -> str:
    """Return the site file for the servers of these BMCs. Virtual media get no DHCP."""
    site = tomllib.loads(make_site_file(len(urls), public_key))
    (group,) = site["groups"]
    site["server"] |= {"approve": "listed", "boot-timeout": BOOT_TIMEOUT}
    site["bmc"] = {"username": USERNAME, "password-file": "bmc-password", "boot": boot}
    group["bmcs"] = [{"url": url, "fingerprint": fingerprint} for url in urls]
    if boot == "media":
        del site["dhcp"]
    if len(urls) == 1:
        del site["answer"]["cluster"], group["cluster"], group["nodes"]
    return tomlkit.dumps(site)


def try_rack(count: int, firmware: FirmwareName, boot: BootDevice, *, folder: Path) -> None:
    """Install servers that are off, and write `folder`/report.json. Raises SlipwayError."""
    shutil.rmtree(folder, ignore_errors=True)
    key = ensure_key_pair(folder / "key")
    accelerator = detect_accelerator(OUT / "netboot/live/vmlinuz")
    dilation = create_slowed_vm_clock(accelerator, DILATION_FACTOR) if count > 1 else None
    drive = ("-device", f"ide-cd,id={DEVICES['Cd']}")
    specs = [
        replace(spec, dilation=dilation, is_off=True, extra=(*spec.extra, *drive))
        for spec in make_netboot_specs(count, firmware)
    ]
    networks = (nic.network for spec in specs for nic in spec.nics)
    certificate, password = load_self_signed(folder, HOST_ADDRESS), EmulatedBmc("").password
    with ExitStack() as stack:
        stack.enter_context(
            enter_test_network_namespace([x.tap for x in networks if isinstance(x, TapNetwork)])
        )
        bmcs = []
        for number, spec in enumerate(specs, 1):
            vm = stack.enter_context(
                QemuVm(spec, folder / "disks" / spec.name, folder / spec.name, accelerator)
            )
            macs = tuple(nic.mac for nic in spec.nics)
            bmcs.append(QemuBmc(make_serial(number), macs, password=password, machine=vm))
        urls = [stack.enter_context(serve_bmc(each, HOST_ADDRESS, certificate)) for each in bmcs]
        site = make_rack_site_file(key.public, boot, certificate.fingerprint, urls)
        for name, text in {
            "site.toml": site,
            "password": PASSWORD,
            "bmc-password": password,
        }.items():
            (folder / name).write_text(f"{text}\n")
        print(f"{count} servers with BMCs: {firmware}, {accelerator.name}\n\n{site}", flush=True)
        begin = time.monotonic()
        argv = [sys.executable, "-m", "image", "serve", "install", "--yes", "--site"]
        run(
            [*argv, folder / "site.toml"],
            cwd=TOP,
            env=os.environ,
            on_line=partial(_print_line, begin),
        )
        report = {
            "boot": boot,
            "machine": describe_host(accelerator),
            "seconds": round(time.monotonic() - begin),
        }
        if any(each.image for each in bmcs):
            raise EmulationError("virtual media were not ejected")
        _describe(SshLogin(SSH_PORT, key, make_node_address(0), patience=specs[0].slowness), count)
    shutil.rmtree(folder / "disks")
    (folder / "report.json").write_text(json.dumps(report, indent=2) + "\n")
    print(f"The report is in {folder / 'report.json'}.")


def _print_line(begin: float, line: str) -> None:
    print(f"{time.monotonic() - begin:7.1f} s  {line.rstrip()}", flush=True)


def _describe(node: SshLogin, count: int) -> None:
    node.wait_until_up(LOGIN_TIMEOUT)
    if count == 1:
        print(node.output("slipway", "status"))
        return
    wait_for_ha_and_all_members(node, count)
    for command in ("cluster status", "node bmc list", "node power status node2"):
        print(node.output("slipway", *command.split()))
    print(node.output("pcs", "stonith", "config"))
