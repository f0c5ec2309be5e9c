"""Tests of agent.configuration."""
