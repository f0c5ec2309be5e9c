"""Reads the counters of this node and of its active guests, by the names of their histories."""

from __future__ import annotations

import os
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from agent.core.errors import SlipwayError
from agent.monitoring.inventory.node import containers, host, vms
from agent.monitoring.inventory.node.usage import read_owned_definitions
from agent.monitoring.inventory.settings import summarize_local
from agent.monitoring.usage.files import NODE_HISTORY
from agent.monitoring.usage.identity import name_history
from agent.monitoring.usage.model import Sample
from agent.node import hypervisor
from agent.ownership.keys import make_guest_key

DISKS, NICS = Path("/sys/block"), Path("/sys/class/net")
SECTOR_BYTES = 512


def sample_node() -> dict[str, Sample]:
    """Read the node. Raises OSError."""
    usage = host.read_host()
    disks = [(each / "stat").read_text().split() for each in _list_hardware(DISKS)]
    nics = [each / "statistics" for each in _list_hardware(NICS)]
    sample = Sample(
        cpu_seconds=host.read_busy_seconds(),
        cores=usage.threads,
        memory_used_bytes=usage.memory.used,
        memory_limit_bytes=usage.memory.total,
        read_bytes=sum(int(each[2]) for each in disks) * SECTOR_BYTES,
        written_bytes=sum(int(each[6]) for each in disks) * SECTOR_BYTES,
        received_bytes=sum(int((each / "rx_bytes").read_text()) for each in nics),
        sent_bytes=sum(int((each / "tx_bytes").read_text()) for each in nics),
    )
    return {NODE_HISTORY: sample}


def _list_hardware(folder: Path) -> Iterable[Path]:
    """Volumes, bridges and an NVMe disk's hidden paths would count the same traffic again."""
    for each in folder.iterdir():
        is_hidden = (each / "hidden").exists() and (each / "hidden").read_text().strip() == "1"
        if (each / "device").exists() and not is_hidden:
            yield each


def sample_vms() -> dict[str, Sample]:
    """Read the VMs. This blocks while a VM's storage server is down. Raises SlipwayError."""
    active, samples = vms.read_active_vms(), {}
    definitions = read_owned_definitions() if active else {}
    for name, statistics in hypervisor.read_vm_statistics(active).items():
        key, values = make_guest_key("vm", name), vms.parse_statistics(statistics)
        # A guest may stop at any time, and one that is arriving has no definition yet.
        with suppress(OSError, KeyError, SlipwayError):
            seconds = host.read_process_seconds(active[name].process)
            samples[name_history(key, definitions[key])] = Sample(cpu_seconds=seconds, **values)
    return samples


def sample_containers() -> dict[str, Sample]:
    """Read the containers. One without a limit has that of the node. Raises SlipwayError."""
    active, samples = containers.read_active_containers(), {}
    if not active:
        return {}
    definitions, memory = read_owned_definitions(), host.read_host().memory.total
    summaries = summarize_local(definitions)
    for name, guest in active.items():
        key = make_guest_key("container", name)
        with suppress(OSError, KeyError, SlipwayError):
            settings = summaries[key]
            counters = containers.read_container_counters(guest.process, settings.nics)
            usage = guest.model_copy(update=counters)
            samples[name_history(key, definitions[key])] = Sample(
                cpu_seconds=containers.read_cpu_seconds(guest.process),
                cores=settings.cores or os.cpu_count() or 1,
                memory_used_bytes=usage.memory_used_bytes,
                memory_limit_bytes=settings.memory_bytes or memory,
                read_bytes=usage.read_bytes,
                written_bytes=usage.written_bytes,
                received_bytes=usage.received_bytes,
                sent_bytes=usage.sent_bytes,
            )
    return samples
