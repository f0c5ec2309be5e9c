"""When a host uses a secret. tests/kernel/test_drbd.py has DRBD's side."""

from types import SimpleNamespace

import pytest

from agent.core.errors import SlipwayError
from agent.storage.drbd import link, netlink
from tests.unit.agent.storage.drbd.samples import BOTH, change, make_mirror

MIRROR, UPGRADED = make_mirror(), change(BOTH, offers_secret=True)


@pytest.fixture
def kernel(monkeypatch, tmp_path):
    seen = SimpleNamespace(requests=[], result=1)

    def request(_family, _command, body):
        seen.requests.append(body)
        return netlink.DRBD_HEADER.pack(-1, seen.result)

    monkeypatch.setattr(netlink, "_request", request)
    monkeypatch.setattr(netlink, "_find_family", int)
    monkeypatch.setattr(link, "locate_marker", lambda _mirror, name, *_: tmp_path / name)
    monkeypatch.setattr(link, "local_node_name", lambda: "node1")
    monkeypatch.setattr(link, "read_state", lambda _mirror: BOTH)
    monkeypatch.setattr(link, "ROLLBACK_SNAPSHOT_MARKER", tmp_path / "snapshot")
    monkeypatch.setattr(link, "SHARED_SECRET", tmp_path / "key")
    link.SHARED_SECRET.write_text("first")
    link.connect(MIRROR, discard=False)
    return seen


def agree(kernel, other):
    link.agree_on_secret(MIRROR, other)
    return b"sha256" in kernel.requests[-1]


def test_the_secret_waits_until_neither_host_can_roll_back(kernel):
    assert not agree(kernel, BOTH) and not agree(kernel, None)
    link.ROLLBACK_SNAPSHOT_MARKER.touch()
    assert not agree(kernel, UPGRADED)
    link.ROLLBACK_SNAPSHOT_MARKER.unlink()
    assert agree(kernel, UPGRADED) and len(kernel.requests) == 2


def test_the_secret_outlasts_silence_and_the_next_upgrade_and_follows_the_key(kernel):
    agree(kernel, UPGRADED)
    link.ROLLBACK_SNAPSHOT_MARKER.touch()
    assert agree(kernel, None) and agree(kernel, UPGRADED)
    link.SHARED_SECRET.write_text("second")
    assert agree(kernel, None) and len(set(kernel.requests)) == len(kernel.requests) == 3


@pytest.mark.parametrize("result", [-2, 0, 125])
def test_a_rejection_is_an_error(kernel, result):
    kernel.result = result
    with pytest.raises(SlipwayError, match=f"error {result}"):
        link.connect(MIRROR, discard=False)
