"""The section [bmc], and the reconciler that gives the cluster its fence device."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from pathlib import Path

from agent.bmc import fence_device
from agent.bmc.model import NodeBmc, NodeBmcs
from agent.bmc.nodes import publish_identity
from agent.cluster.kit_state import is_forming
from agent.cluster.names import local_node_name
from agent.configuration import Section, read_local_section, read_section
from agent.core.files import write_if_changed

# Exists once the section has been used, so that other clusters never run the reconciler.
IN_USE = Path("/run/slipway/bmc/nodes")


def _check(_old: NodeBmcs, new: NodeBmcs) -> Iterator[str]:
    for url, count in Counter(each.url for each in new.values()).items():
        if count > 1:
            yield f"{count} nodes have the BMC {url}"


def _apply(bmcs: NodeBmcs, _node: str) -> None:
    write_if_changed(IN_USE, "".join(f"{name}\n" for name in bmcs))


def _take_over(bmcs: NodeBmcs, node: str) -> NodeBmcs:
    own = read_local_section(SECTION).get(node)
    return {**bmcs, node: own} if own else bmcs


SECTION: Section[dict[str, NodeBmc]] = Section(
    name="bmc", type=NodeBmcs, default={}, apply=_apply, check=_check, take_over=_take_over
)


def reconcile_fencing() -> list[str]:
    """Publish this node's identity, and create or delete the fence device."""
    if is_forming():
        return ["the cluster to form"]
    bmcs = read_section(SECTION)
    if (own := local_node_name()) in bmcs:
        publish_identity(own)
    fence_device.converge(bmcs)
    # This write may have replaced that of a member which had read a newer section.
    return [] if read_section(SECTION).keys() == bmcs.keys() else reconcile_fencing()
