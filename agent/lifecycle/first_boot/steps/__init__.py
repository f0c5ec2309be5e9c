"""The steps that turn an installed system into a working node, one per module."""

from __future__ import annotations

from agent.guests.templates.store import TemplateStore
from agent.lifecycle.first_boot.step import Step
from agent.lifecycle.first_boot.steps.bmc import BmcStep
from agent.lifecycle.first_boot.steps.ceph import CephStep
from agent.lifecycle.first_boot.steps.cluster import ClusterStep
from agent.lifecycle.first_boot.steps.first_boot import FirstBootScriptStep
from agent.lifecycle.first_boot.steps.network import HostNetworkStep, NetworkStep
from agent.lifecycle.first_boot.steps.pools import LocalPoolsStep
from agent.lifecycle.first_boot.steps.secrets import DeleteInstallSecretsStep
from agent.lifecycle.first_boot.steps.services import ServicesStep
from agent.lifecycle.first_boot.steps.storage import LocalStorageStep
from agent.lifecycle.first_boot.steps.storages import NetworkStorageStep
from agent.lifecycle.first_boot.steps.templates import TemplatesStep
from agent.lifecycle.first_boot.steps.time import TimeStep
from agent.lifecycle.first_boot.webhook import read_webhook_target
from agent.node import clock
from agent.node.ceph import PATH as CEPH_SETTINGS
from agent.node.config import NodeConfig
from agent.node.stack import CLUSTER, HYPERVISOR, SoftwareStack
from agent.node.systemd import Systemd

# A standalone node works with a wrong clock, so it waits only briefly for synchronization. Members
# compare their clocks during a join, so that a rack without a time server can also form a cluster.
CLOCK_SECONDS = 5.0
CLUSTER_CLOCK_SECONDS = 30.0


def build_steps(config: NodeConfig, stack: SoftwareStack) -> tuple[Step, ...]:
    """Return the steps that the stack's roles need, in order.

    A step waits only for its own dependencies, so services start even while another step is
    blocked.
    """
    systemd = Systemd()
    clock_seconds = CLOCK_SECONDS if config.cluster.mode == "none" else CLUSTER_CLOCK_SECONDS
    guests = stack.has_role(HYPERVISOR)
    storage_step = LocalStorageStep if guests else LocalPoolsStep
    hook = read_webhook_target() if stack.has_role(CLUSTER) else None
    work = (
        (HostNetworkStep if config.adopted else NetworkStep)(config.management_interface),
        TimeStep(systemd, clock.is_synchronized, required=False, wait_seconds=clock_seconds),
        storage_step(config.storage, config.data_pools, systemd),
        *([NetworkStorageStep(systemd)] if guests else []),
        *([ClusterStep(config, systemd)] if stack.has_role(CLUSTER) else []),
        *([BmcStep(config.name, hook)] if hook and hook.bmc_url else []),
        ServicesStep(stack, systemd),
        *([CephStep()] if guests and CEPH_SETTINGS.exists() else []),
        *([TemplatesStep(config.templates, systemd, TemplateStore())] if guests else []),
    )
    names = tuple(step.name for step in work)
    last = (FirstBootScriptStep(config.first_boot, systemd, names),) if config.first_boot else ()
    return (*work, *last, DeleteInstallSecretsStep(needs=names))
