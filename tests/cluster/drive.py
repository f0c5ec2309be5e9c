"""Runs on a node of the laboratory: creates a cluster as the agent's step does.

It also runs on nodes of the previous release.

Arguments: the cluster's name, the node's name, its addresses. The [cluster] table of the answer, if
there is one, comes on standard input.
"""

import sys
import tomllib

sys.path.insert(0, "/usr/lib/slipway")

from agent.cluster.create import ClusterSpec, create_cluster  # noqa: E402
from agent.cluster.trust.token import TokenRecord  # noqa: E402
from agent.node.systemd import Systemd  # noqa: E402

cluster, node, *links = sys.argv[1:]
kit = tomllib.loads(sys.stdin.read()).get("cluster", {})
new = ClusterSpec(
    cluster=cluster,
    node=node,
    links=tuple(links),
    authority=kit.get("authority"),
    tokens=tuple(map(TokenRecord.parse, kit.get("tokens", ()))),
    ha=kit.get("ha", False),
)
create_cluster(new, Systemd(), say=lambda text: print(text, flush=True))
