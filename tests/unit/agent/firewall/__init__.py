"""Tests of agent.firewall."""
