"""Stands in for the agent on a node in namespaces: its part for the cluster is the agent's own."""

import sys

sys.path.insert(0, "/usr/lib/slipway")

from agent.cluster import local_daemons, peer_config, units  # noqa: E402
from agent.cluster.names import local_node_name  # noqa: E402
from agent.lifecycle.first_boot import status  # noqa: E402
from agent.node.systemd import Systemd  # noqa: E402

systemd = Systemd()
peer_config.refresh_peer_config(systemd)
local_daemons.start_and_wait(local_node_name(), systemd)
systemd.bring_up(units.SERVICES)
status.publish(status.AgentStatus(stage="ready", ready=True, unmet=()), status.STATUS_PATH)
