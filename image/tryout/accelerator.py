"""Choose KVM or emulation by booting a kernel; the presence of /dev/kvm proves nothing."""

from __future__ import annotations

import logging
from dataclasses import replace
from datetime import UTC, datetime
from pathlib import Path

from agent.core.errors import CommandTimeout
from agent.core.process import run
from image.tryout.dilation import DILATION_FACTOR, SlowedVmClock
from image.tryout.qemu_command import KVM, TCG, Accelerator
from image.tryout.spec import VmSpec

log = logging.getLogger(__name__)

# Without a root file system, a kernel boots in less than a second and then panics with this
# message. A partly working KVM, such as a nested one, fails long before that.
PANIC_MESSAGE = "Kernel panic"
PROBE_TIMEOUT = 10.0


def detect_accelerator(kernel: Path) -> Accelerator:
    """Return KVM if it boots this kernel, and otherwise emulation (TCG)."""
    command = [
        "qemu-system-x86_64",
        "-nodefaults",
        *KVM.arguments,
        *("-machine", "q35", "-m", "512", "-display", "none", "-no-reboot"),
        *("-kernel", str(kernel), "-append", "console=ttyS0 panic=-1", "-serial", "stdio"),
    ]
    try:
        result = run(command, check=False, timeout=PROBE_TIMEOUT)
    except CommandTimeout as error:
        log.info("KVM does not work here: %s", error)
        return TCG
    if PANIC_MESSAGE in result.stdout:
        return KVM
    log.info("KVM does not work here: %s", result.stderr.strip())
    return TCG


def create_slowed_vm_clock(accelerator: Accelerator, factor: int) -> SlowedVmClock | None:
    """Return a time dilation that starts now, or None if the VMs are not emulated."""
    return SlowedVmClock(factor, datetime.now(UTC)) if accelerator == TCG else None


def add_slowed_clock_to_spec(spec: VmSpec, accelerator: Accelerator) -> VmSpec:
    """Return the spec with its own time dilation, unless it already shares one with other VMs."""
    return replace(
        spec, dilation=spec.dilation or create_slowed_vm_clock(accelerator, DILATION_FACTOR)
    )
