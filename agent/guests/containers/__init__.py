"""Unprivileged LXC containers on the node's thin pool, ZFS dataset or btrfs.

Plans are lists of `agent.core.command_plan.Command`. They are run, and undone after a failure, or
printed by `--explain`. LXC starts and stops the containers.
"""
