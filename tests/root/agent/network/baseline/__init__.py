"""Tests of agent.network.firewall."""
