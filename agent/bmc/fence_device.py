"""The cluster's one fence device for all BMCs, with the watchdog as its fallback.

The CIB holds neither addresses nor passwords: agent.bmc.fence_agent reads the configuration.
"""

from __future__ import annotations

from collections.abc import Collection
from functools import partial
from xml.etree.ElementTree import Element, SubElement

from agent.cluster.pacemaker import cib, guard, sbd
from agent.cluster.pacemaker.query import SECONDS
from agent.cluster.snapshot import ClusterSnapshot
from agent.core.process import run

DEVICE, AGENT = "slipway-bmc", "fence_slipway"
# Pacemaker no longer falls back to the watchdog once stonith-timeout, 60 seconds, has passed.
TIMEOUT_SECONDS = 45
PARAMETERS = {
    "pcmk_host_check": "none",
    **{f"pcmk_{action}_timeout": f"{TIMEOUT_SECONDS}s" for action in ("reboot", "off")},
    **{f"pcmk_{action}_retries": "1" for action in ("reboot", "off")},
    # Several nodes may fail at once.
    "pcmk_action_limit": "8",
}
# Levels that an administrator has given to a node by its name take precedence.
LEVELS = {f"{DEVICE}-level-1": DEVICE, f"{DEVICE}-level-2": "watchdog"}


def converge(nodes: Collection[str]) -> None:
    """Create the device and its levels for these nodes if the cluster has HA, or delete them."""
    elements = (
        each for each in cib.read_configuration().iter() if each.get("id") in (DEVICE, *LEVELS)
    )
    present = {each.get("id", ""): each.get("target-pattern") for each in elements}
    if nodes and sbd.read_fencing_timeout(ClusterSnapshot()):
        # Pacemaker ignores a node's other fence devices once a level matches it.
        pattern = f"^({'|'.join(sorted(nodes))})$"
        if present != {DEVICE: None} | dict.fromkeys(LEVELS, pattern):
            xpath, update = f"{guard.QUORATE_CIB}/configuration", build(pattern)
            guard.run_with_quorum_check(lambda: guard.modify_cib(xpath, update, check=True))
    elif present and not nodes:
        # One write, because a device without its levels would have no fallback.
        xpath = f"//configuration//*[{' or '.join(f'@id={name!r}' for name in sorted(present))}]"
        argv = ["cibadmin", "--delete-all", "--force", "--xpath", xpath]
        guard.run_with_quorum_check(partial(run, argv, timeout=SECONDS))


def build(pattern: str) -> Element:
    """Return the addition to the CIB's configuration. Pure."""
    update = Element("configuration")
    resources = SubElement(update, "resources")
    device = SubElement(resources, "primitive", {"class": "stonith"}, id=DEVICE, type=AGENT)
    values = SubElement(device, "instance_attributes", id=f"{DEVICE}-parameters")
    for name, value in PARAMETERS.items():
        SubElement(values, "nvpair", id=f"{DEVICE}-{name}", name=name, value=value)
    levels = SubElement(update, "fencing-topology")
    for index, (name, devices) in enumerate(LEVELS.items(), 1):
        target = {"target-pattern": pattern}
        SubElement(levels, "fencing-level", target, id=name, index=str(index), devices=devices)
    return update
