"""The steps that turn an installed system into a working node, one per module."""

from __future__ import annotations

from agent.first_boot.step import Step
from agent.first_boot.steps.cluster import ClusterStep
from agent.first_boot.steps.first_boot import FirstBoot
from agent.first_boot.steps.network import Network
from agent.first_boot.steps.secrets import Secrets
from agent.first_boot.steps.services import Services
from agent.first_boot.steps.storage import StorageStep
from agent.first_boot.steps.storages import Storages
from agent.first_boot.steps.templates import Templates
from agent.first_boot.steps.time import Time
from agent.guests.templates.store import Store
from agent.node import clock
from agent.node.config import NodeConfig
from agent.node.stack import Stack
from agent.node.systemd import Systemd

# A standalone node works with a wrong clock, so it waits only briefly for synchronization. Members
# compare their clocks during a join, so that a rack without a time server can also form a cluster.
CLOCK_SECONDS = 5.0
CLUSTER_CLOCK_SECONDS = 30.0


def all_steps(config: NodeConfig, stack: Stack) -> tuple[Step, ...]:
    """Return all steps in order.

    A step waits only for its own dependencies, so services start even while another step is
    blocked.
    """
    systemd = Systemd()
    clock_seconds = CLOCK_SECONDS if config.cluster.mode == "none" else CLUSTER_CLOCK_SECONDS
    work = (
        Network(config.management_interface),
        Time(systemd, clock.synchronized, required=False, wait_seconds=clock_seconds),
        StorageStep(config.storage, config.data_pools, systemd),
        Storages(systemd),
        ClusterStep(config, systemd),
        Services(stack, systemd),
        Templates(config.templates, systemd, Store()),
    )
    names = tuple(step.name for step in work)
    last = (FirstBoot(config.first_boot, systemd, names),) if config.first_boot else ()
    return (*work, *last, Secrets(needs=names))
