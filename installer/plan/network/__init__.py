"""The files of the network that agent.network.node.planning has planned."""
