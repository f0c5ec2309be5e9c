"""Upgrades an emulated node."""

from __future__ import annotations

from agent.core.errors import CommandTimeout
from agent.lifecycle.upgrade.model import PROGRESS, UpgradeProgress
from agent.lifecycle.upgrade.steps import OWN
from image.tryout.wait import wait_until
from tests.lab.conftest import RunningNode

# Seconds of the machine's time: apt, copies of the system, and restarts.
UPGRADE_LIMIT = 2400.0
COMMAND_LIMIT = 600.0


def kernel(node: RunningNode) -> str:
    return node.ssh.output("uname", "--kernel-release")


def system(node: RunningNode) -> str:
    """The kernel that runs, and all packages with their versions."""
    return f"{kernel(node)}\n{node.ssh.output('dpkg-query', '--show')}"


def upgrade(node: RunningNode, *words: str) -> tuple[str, str]:
    """`slipway upgrade`: the step that the node ends with, and why."""
    slowness = node.machine.spec.slowness

    def over() -> tuple[str, str] | None:
        # `slipway upgrade status` would take much of its processor. It may restart meanwhile.
        try:
            output = node.ssh.run(
                ["sh", "-c", f"cat {OWN.folder}/{PROGRESS.prefix}*"], check=False, limit=15
            )
        except CommandTimeout:
            return None
        now = UpgradeProgress.model_validate_json(output.stdout or "{}")
        return (now.step, now.why) if now.step in ("done", "failed") else None

    node.ssh.run(["slipway", "upgrade", *words], limit=COMMAND_LIMIT)
    limit, interval = UPGRADE_LIMIT * slowness, 5 * slowness
    return wait_until(over, limit, "the upgrade to end", where=node.logs.name, interval=interval)
