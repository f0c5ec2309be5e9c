"""`slipway encryption` on real LUKS2 headers in image files."""

from __future__ import annotations

import json
import re
import time

import pytest

from agent.core.errors import SlipwayError
from agent.core.process import run
from agent.lifecycle import disk_encryption
from agent.lifecycle.upgrade.checks import check_unlocking
from agent.monitoring.health import encryption as health
from agent.monitoring.health.model import DAY, HealthReport
from agent.monitoring.overview.problems.health import evaluate_health
from agent.node import config
from agent.node.encryption import keyring, luks, status
from agent.node.encryption.luks import CHOSEN_KEY_OPTIONS
from tests.unit.agent.node.encryption.conftest import RECOVERY_KEY, clear, make_policy
from tests.unlock_servers import Administrator

BOTH, NEITHER = [True, True], [False, False]


def list_problems(node, exits=1):
    return [
        x["name"] for x in json.loads(node.slipway("status", "--json", exits=exits))["problems"]
    ]


def format_tang(tang):
    return "--tang={url}={thumbprint}".format(**tang.server.entry())


def test_a_node_without_encryption(node):
    assert "not encrypted" in node.slipway("status")
    assert "not encrypted" in node.slipway("rebind", exits=1)
    assert "New recovery key" not in node.slipway("rotate", exits=1)


def test_a_cleared_tpm_raises_an_alert_until_the_node_is_rebound(node, tpm, monkeypatch, caplog):
    def list_alerts(now):
        report = HealthReport(unlocking=health.read_unlock_problems(HealthReport(), now))
        found = evaluate_health("node1", report)
        return {each.name: each.level for each in found if "/unlock/" in each.name}

    monkeypatch.setattr(health, "BOOT_GRACE_SECONDS", 0)
    node.install(make_policy("tpm2", []))
    (old,) = keyring.load().node_keys
    assert node.unlocks() == BOTH and list_alerts(time.time()) == {}
    clear(tpm)
    assert node.unlocks() == NEITHER and node.accepts(RECOVERY_KEY) == BOTH
    assert list_alerts(time.time()) == {}
    alerts = list_alerts(time.time() + DAY)
    assert alerts == {"node1/unlock/tpm": "warning", "node1/unlock/boot": "danger"}
    assert [x.name for x in check_unlocking("node1", status.check_encryption())] == ["unlock"]
    assert "the TPM: works" in node.slipway("rebind")
    assert node.unlocks() == BOTH == node.accepts(RECOVERY_KEY) and node.accepts(old) == NEITHER
    assert list_alerts(time.time()) == {}
    seen = "\n".join((caplog.text, *node.printed, status.RESULT.read_text()))
    assert "run: cryptsetup" in seen
    assert not any(key in seen for key in (RECOVERY_KEY, *keyring.load().node_keys))
    assert keyring.PATH.stat().st_mode & 0o777 == 0o600


def test_the_mode_changes_and_tangs_keys_are_rotated(node, tpm, tangs, monkeypatch):
    node.install(make_policy("passphrase", []))
    assert node.unlocks() == NEITHER and list_problems(node, 0) == []
    assert "needs a Tang server" in node.slipway("rebind", "--unlock=tang", exits=1)
    both = ("rebind", "--unlock=tpm2-and-tang", *map(format_tang, tangs))
    assert "cluster's own nodes" in node.slipway(*both, exits=1)
    # The test's servers are on the loopback address.
    monkeypatch.setattr(disk_encryption, "check_tang_is_outside", lambda *_: None)
    settings = config.PATH.read_text()
    elsewhere = settings.replace('"lo"', '"vmbr0"')
    config.PATH.write_text(elsewhere)
    assert "could not reach" in node.slipway(*both, exits=1)
    config.PATH.write_text(settings)
    node.slipway(*both)
    config.PATH.write_text(elsewhere)
    assert list_problems(node)[-1] == "boot"
    config.PATH.write_text(settings)
    exported = run(["cryptsetup", "token", "export", "--token-id=0", node.devices[0]]).stdout
    assert node.unlocks() == BOTH and '"network":true' in exported

    tangs[1].stop()
    assert list_problems(node) == [f"127.0.0.1:{tangs[1].server.port}"]
    tangs[0].server.rotate_keys()
    assert node.unlocks() == BOTH
    node.slipway("rebind", format_tang(tangs[0]))
    for hidden in tangs[0].server.keys.glob(".*"):
        hidden.unlink()
    assert node.unlocks() == BOTH and list_problems(node, 0) == []

    node.slipway("rebind", "--unlock=passphrase")
    assert luks.read_token(node.devices[0]) == ("", "") and node.accepts(RECOVERY_KEY) == BOTH


def test_a_rebind_that_cannot_seal_changes_nothing(node, tpm):
    node.install(make_policy("tpm2", []))
    before = keyring.PATH.read_text()
    tpm.stop()
    assert "the TPM cannot be used" in node.slipway("rebind", exits=1)
    tpm.start()
    assert keyring.PATH.read_text() == before and node.unlocks() == BOTH


def test_rotation_shows_seals_or_takes_the_recovery_key(node, tpm, tmp_path):
    node.install(make_policy("tpm2", []))
    shown = re.search(r"New recovery key: (\S{39})", node.slipway("rotate"))[1]
    assert node.accepts(shown) == BOTH == node.unlocks() and node.accepts(RECOVERY_KEY) == NEITHER

    owner, file = Administrator(tmp_path / "owner.key"), tmp_path / "file"
    file.write_text(owner.certificate.replace("\n", "\r\n"), encoding="utf-16")
    printed = node.slipway("rotate", "--recovery-certificate", file)
    sealed = owner.decrypt(printed[printed.index("-----BEGIN") :])
    assert sealed not in printed and sealed == owner.decrypt(
        keyring.SEALED_RECOVERY_KEY.read_text()
    )
    assert node.accepts(sealed) == BOTH and node.accepts(shown) == NEITHER

    file.write_text("short\n")
    assert "12 to 256" in node.slipway("rotate", "--recovery-key-file", file, exits=1)
    file.write_text("a key of my own\r\n")
    node.slipway("rotate", "--recovery-key-file", file)
    assert owner.decrypt(keyring.SEALED_RECOVERY_KEY.read_text()) == "a key of my own"
    assert node.accepts("a key of my own") == BOTH


def test_a_disk_that_has_missed_a_rebind_catches_up(node, tpm):
    node.install(make_policy("tpm2", []))
    absent = node.present.pop()
    node.slipway("rebind")
    node.present.append(absent)
    assert list_problems(node) == ["b"]
    node.slipway("rebind")
    assert list_problems(node, 0) == [] and node.unlocks() == BOTH


def test_an_interrupted_rotation_locks_nobody_out(node, tpm, monkeypatch):
    """Each attempt fails at one write to a header, one write later than the attempt before."""
    node.install(make_policy("tpm2", []))
    files = (keyring.PATH, *(node.folder / name for name in "ab"))
    original = {path: path.read_bytes() for path in files}
    left = []

    def run_until_interrupted(argv, **options):
        if {"luksAddKey", "luksKillSlot", "import"} & set(argv) and not left.pop():
            raise SlipwayError("interrupted")
        return run(argv, **options)

    request = disk_encryption.RotateRequest(recovery_key="the next recovery key")
    for writes in range(10):
        for path, content in original.items():
            path.write_bytes(content)
        left[:] = [False, *[True] * writes]
        with monkeypatch.context() as patched, pytest.raises(SlipwayError, match="interrupted"):
            patched.setattr(luks, "run", run_until_interrupted)
            disk_encryption.rotate(request)
        assert node.unlocks() == BOTH and status.check_encryption().problems
        assert BOTH in (node.accepts(RECOVERY_KEY), node.accepts("the next recovery key"))
    assert disk_encryption.rotate(request).problems == ()
    assert node.accepts(RECOVERY_KEY) == NEITHER


def test_only_a_chosen_key_is_stretched(node, monkeypatch):
    def list_functions():
        dumped = run(["cryptsetup", "luksDump", "--dump-json-metadata", node.devices[0]]).stdout
        return sorted(slot["kdf"]["type"] for slot in json.loads(dumped)["keyslots"].values())

    monkeypatch.setattr(luks, "CHOSEN_KEY_OPTIONS", CHOSEN_KEY_OPTIONS)
    node.install(make_policy("passphrase", []))
    assert list_functions() == ["argon2id", "pbkdf2"]
    node.slipway("rotate")
    assert list_functions() == ["pbkdf2", "pbkdf2"]


def test_a_damaged_key_file_is_reported_without_its_content(node):
    node.install(make_policy("passphrase", []))
    keyring.PATH.write_text(keyring.PATH.read_text().replace('"label"', '"other"'))
    printed = node.slipway("status", exits=1)
    assert "is damaged" in printed and RECOVERY_KEY not in printed


def test_a_new_installation_takes_a_container_over_with_the_old_recovery_key(node, tpm):
    node.install(make_policy("tpm2", []))
    old, device = keyring.load(), node.devices[1]
    new = keyring.create_keyring("slipway-ba9876543210", make_policy("tpm2", []), None, "")
    with pytest.raises(SlipwayError, match="does not open"):
        luks.take_over(device, "wrong", "new-label", new)
    assert node.accepts(old.node_keys[0]) == BOTH
    for _repetition in range(2):
        luks.take_over(device, RECOVERY_KEY, "new-label", new)
    assert node.accepts(new.node_keys[0]) == [False, True]
    assert node.accepts(old.node_keys[0]) == node.accepts(RECOVERY_KEY) == [True, False]
    assert "new-label" in run(["cryptsetup", "luksDump", device]).stdout
