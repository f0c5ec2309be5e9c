"""Secrets on the installed node."""

from __future__ import annotations

from agent.node import config
from installer.execute.files import write_secret


def test_only_root_can_read_a_secret(tmp_path):
    write_secret("made-up", str(config.JOIN_TOKEN), tmp_path)
    file = tmp_path / str(config.JOIN_TOKEN).lstrip("/")
    assert file.read_text() == "made-up"
    assert file.stat().st_mode & 0o777 == 0o600
    assert file.parent.stat().st_mode & 0o777 == 0o700
