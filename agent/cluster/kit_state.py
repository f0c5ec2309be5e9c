"""The state of a kit: the cluster's record of it, and whether this node still waits for it."""

from __future__ import annotations

import time
from collections.abc import Mapping
from typing import Literal

from agent.cluster.store import registry
from agent.cluster.trust.state_dir import ClusterStateDir
from agent.core.errors import ErrorCode, SlipwayError
from agent.core.model import LenientModel


class KitState(LenientModel):
    """The kit of a formed cluster. Times are seconds since 1970.

    Attributes:
        stage: "closing" while the absent nodes are removed from corosync.conf, and "closed" while
            Corosync's key is replaced.
        absent: The kit's nodes that have no certificate yet.
        last_arrival: When a node last received its certificate.
    """

    stage: Literal["open", "closing", "closed"] = "open"
    absent: tuple[str, ...]
    expires: int
    last_arrival: int = 0

    def admits(self, node: str, now: float) -> bool:
        """Return whether this node may become a member without a token."""
        return self.stage == "open" and node in self.absent and now < self.expires


KIT = registry.KIT.with_codec(KitState.model_validate_json, KitState.model_dump_json)


def list_absent_nodes(texts: Mapping[str, str]) -> tuple[str, ...]:
    """Return the nodes that the kit lists, and that have never been members."""
    state = KIT.read(texts)
    return state.absent if state else ()


def describe_absent_nodes(texts: Mapping[str, str]) -> str:
    """Return advice about the kit's absent nodes, or ""."""
    state = KIT.read(texts)
    if not state or not state.absent:
        return ""
    end = time.strftime("%Y-%m-%d %H:%M UTC", time.gmtime(state.expires))
    return (
        f"the cluster waits until {end} for these nodes of its kit: {', '.join(state.absent)}; to "
        f"stop waiting for all of them: slipway cluster remove {state.absent[0]}"
    )


def is_forming(folder: ClusterStateDir = ClusterStateDir()) -> bool:
    """Return whether this node runs Corosync from a kit, but is not a member yet."""
    return folder.forming.exists() and not folder.member.exists()


def check_not_forming() -> None:
    """Raise SlipwayError while this node waits for the other nodes of its kit."""
    if is_forming():
        raise SlipwayError(
            "this node is waiting for the other nodes of its kit",
            hint="to stop waiting, run: slipway cluster leave",
            code=ErrorCode.CONFLICT,
        )
