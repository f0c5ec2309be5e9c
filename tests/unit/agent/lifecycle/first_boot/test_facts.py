"""Facts about the node."""

from __future__ import annotations

from pathlib import Path

from agent.lifecycle.first_boot import facts


def test_kvm_is_present_when_its_device_opens(tmp_path: Path) -> None:
    assert not facts.has_kvm(tmp_path / "kvm")
    (tmp_path / "kvm").touch()
    assert facts.has_kvm(tmp_path / "kvm")
