"""Tracks the configuration with which a container runs, and applies changes to it.

LXC reads the configuration once, and keeps it even if the container reboots itself. Such a reboot
also reverts every change that was applied to the running container.
"""

from __future__ import annotations

import re
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from agent.core.command_plan import Command, command
from agent.core.files import write_atomically
from agent.core.model import Model
from agent.core.process import run
from agent.guest_model.container import ContainerConfig
from agent.guest_model.lxc import config as lxc
from agent.guest_model.lxc import nics
from agent.guest_model.lxc.grants import list_grants
from agent.guest_model.lxc.model import RUNTIME_DIR
from agent.guest_model.lxc.record import parse_metadata
from agent.guest_model.lxc.state import ContainerState

MEMORY_KEY, CPU_KEY = "lxc.cgroup2.memory.max", "lxc.cgroup2.cpu.max"
SWAP_KEY = "lxc.cgroup2.memory.swap.max"


class _Run(Model):
    """`monitor` identifies the start, and `init` the boot to which `current` applies."""

    monitor: str
    init: str
    started: str
    current: str


def read_running_config(seen: ContainerState) -> ContainerConfig:
    """Return the configuration that is in effect. For a stopped container, it is the stored one."""
    return ContainerConfig(_read_run(seen).current if seen.is_active else seen.configuration)


def record_running_config(seen: ContainerState, current: ContainerConfig) -> None:
    """Record what is in effect. Call this before the stored configuration changes."""
    state = _read_run(seen).model_copy(update={"current": current.text})
    write_atomically(_path(seen.name), state.model_dump_json())


def _read_run(seen: ContainerState) -> _Run:
    init = run(["lxc-info", "--name", seen.name, "--pid", "--no-humanize"]).stdout.strip()
    monitor = ""
    with suppress(OSError, ValueError):
        # The fields after the program's name begin with the state and the parent.
        parent = _read_stat(init)[1]
        monitor = f"{parent}@{_read_stat(parent)[19]}"
        known = _Run.model_validate_json(_path(seen.name).read_text())
        if known.monitor == monitor:
            reverted = {} if known.init == init else {"init": init, "current": known.started}
            return known.model_copy(update=reverted)
    return _Run(monitor=monitor, init=init, started=seen.configuration, current=seen.configuration)


def _read_stat(process: str) -> list[str]:
    return Path(f"/proc/{int(process)}/stat").read_text().rpartition(")")[2].split()


def _path(name: str) -> Path:
    return RUNTIME_DIR / f"{name}.running"


def list_pending(current: ContainerConfig, stored: ContainerConfig) -> tuple[str, ...]:
    """Return the names of the settings that wait for a restart. Pure."""
    old, new = _summarize(current), _summarize(stored)
    return tuple(name for name in {**old, **new} if old.get(name) != new.get(name))


def _summarize(config: ContainerConfig) -> dict[str, object]:
    settings, record = lxc.parse_settings(config.values), parse_metadata(config.text)
    return {
        "memory": settings.memory_bytes,
        "swap": settings.swap_bytes,
        "cores": settings.cores,
        "CPU weight": settings.cpu_weight,
        "nesting": settings.nesting,
        **{f"net{index}": nic for index, nic in nics.parse_nics(config).items()},
        **{f"disk {x}": x.id for x in (record.volumes if record else ()) if x.path},
        **{f"{x.kind} {x.source}": x for x in list_grants(config)},
    }


def plan_live_change(
    name: str, current: ContainerConfig, new: ContainerConfig
) -> tuple[list[Command], ContainerConfig]:
    """Plan to apply what a running container allows. Also return what is then in effect."""
    commands = []
    for key in (MEMORY_KEY, SWAP_KEY, CPU_KEY, lxc.WEIGHT_KEY):
        old, value = current.get_value(key), new.get_value(key)
        setting = ("lxc-cgroup", "--name", name, key.removeprefix("lxc.cgroup2."))
        # The running container's cgroup may lack the controller.
        can_change = value and value != old and run(setting, check=False).status == 0
        if can_change and (key != MEMORY_KEY or _fits(name, new)):
            default = str(lxc.DEFAULT_WEIGHT) if key == lxc.WEIGHT_KEY else "max"
            commands.append(command(*setting, value, undo=(*setting, old or default)))
            current = current.with_values({key: (value,)})
    wanted = nics.parse_nics(new)
    for index, nic in nics.parse_nics(current).items():
        if (goal := wanted.get(index)) and goal.policy != nic.policy:
            current = nics.with_nic(current, nic := replace(nic, policy=goal.policy))
        if not nic.bridge or goal is None or goal.mac != nic.mac:
            continue
        changed = replace(nic, bridge=goal.bridge, vlan=goal.vlan, rate=goal.rate)
        if changed != nic and goal.bridge and (port := _find_port(name, index)):
            commands += nics.plan_port_change(port, nic, changed)
            current = nics.with_nic(current, changed)
    return commands, current


def _fits(name: str, new: ContainerConfig) -> bool:
    """The kernel would kill processes to enforce a limit below what they use."""
    limit = lxc.parse_settings(new.values).memory_bytes
    output = run(["lxc-cgroup", "--name", name, "memory.stat"], check=False).stdout
    used = re.findall(r"^(?:anon|shmem|kernel) (\d+)$", output, re.MULTILINE)
    return not limit or sum(map(int, used)) < limit


def _find_port(name: str, index: int) -> str:
    """Return the node's end of a NIC. LXC lists them in order, up to the first missing index."""
    output = run(["lxc-info", "--name", name, "--stats"]).stdout
    ports: list[str] = re.findall(r"^Link:\s+(\S+)$", output, re.MULTILINE)
    return ports[index] if index < len(ports) else ""
