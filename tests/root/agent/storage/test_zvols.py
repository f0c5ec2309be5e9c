"""The mark by which udev's rule knows thin volumes of ZFS."""

from __future__ import annotations

from pathlib import Path

from agent.core.template import TEMPLATES
from agent.storage import zvols
from tests.unit.agent.own_node import install, own_folders


def test_a_dataset_is_marked(tmp_path: Path) -> None:
    with own_folders(tmp_path):
        install("zfs")
        Path("/etc/zfs/node1/tank").mkdir(parents=True)
        assert not zvols.is_thin_for_new_zvols("tank") and not zvols.is_thin_for_new_zvols("gone")
        zvols.enable_thin_for_new_zvols("tank")
        assert zvols.is_thin_for_new_zvols("tank")
    (rule,) = TEMPLATES.rglob("90-slipway-zvol.rules")
    assert f" {zvols.PROPERTY} " in rule.read_text()
