"""What `slipway reconcile status` reports."""

import os
import time

from agent.core import hints
from agent.core.files import write_if_changed
from agent.core.operation import Request
from agent.node import config
from agent.service.reconcile.operations import read_differences


def test_a_silent_service_is_a_difference(tmp_path, monkeypatch):
    monkeypatch.setattr(hints, "FOLDER", tmp_path)
    monkeypatch.setattr(config, "PATH", tmp_path)
    assert read_differences(Request()).differences == ()
    os.utime(tmp_path, (0, time.time() - 100))
    assert [x.name for x in read_differences(Request()).differences] == ["service"]


def test_a_key_that_others_can_read_is_made_private_again(tmp_path):
    key = tmp_path / "key"
    write_if_changed(key, "secret", mode=0o644)
    assert not write_if_changed(key, "secret", mode=0o600)
    assert key.stat().st_mode & 0o777 == 0o600
