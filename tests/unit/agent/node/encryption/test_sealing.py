"""Each mode unseals exactly when the manual says so, with real Clevis, swtpm and tangd."""

from __future__ import annotations

import socket

import pytest

from agent.core.errors import SlipwayError
from agent.lifecycle.disk_encryption import RotateRequest
from agent.node.encryption import clevis
from agent.node.encryption.policy import TPM, UnlockPolicy
from agent.node.encryption.recovery import encrypt_recovery_key
from tests.unit.agent.node.encryption.conftest import clear, make_policy
from tests.unlock_servers import Administrator


def can_unseal(jwe):
    try:
        return clevis.unseal(jwe) == "key"
    except clevis.ClevisError:
        return False


@pytest.mark.parametrize(
    ("mode", "without_one_tang", "without_tang", "without_tpm"),
    [
        ("tpm2", True, True, False),
        ("tang", True, False, True),
        ("tpm2-and-tang", True, False, False),
        ("tpm2-or-tang", True, True, True),
    ],
)
def test_what_each_mode_needs(tpm, tangs, mode, without_one_tang, without_tang, without_tpm):
    jwe = clevis.seal("key", make_policy(mode, tangs))
    tangs[0].stop()
    assert can_unseal(jwe) is without_one_tang
    tangs[1].stop()
    assert can_unseal(jwe) is without_tang
    for tang in tangs:
        tang.start()
    clear(tpm)
    assert can_unseal(jwe) is without_tpm
    failing = [name for name, error in clevis.probe_factors(jwe).items() if error]
    assert failing == [TPM] * ("tpm2" in mode)


def test_sealing_names_the_factor_that_fails(tpm, tangs):
    policy = make_policy("tpm2-or-tang", tangs)
    tangs[1].stop()
    with pytest.raises(SlipwayError, match=f"server {policy.tang[1].url} cannot be used"):
        clevis.seal("key", policy)
    tpm.stop()
    with pytest.raises(SlipwayError, match="the TPM cannot be used"):
        clevis.seal("key", policy)


def test_another_servers_thumbprint_is_refused(tangs):
    wrong = tangs[0].server.entry() | {"thumbprint": tangs[1].server.thumbprint}
    with pytest.raises(SlipwayError, match="tang-show-keys"):
        clevis.seal("key", UnlockPolicy.model_validate({"unlock": "tang", "tang": [wrong]}))


def test_a_silent_server_times_out(tangs, monkeypatch):
    jwe = clevis.seal("key", make_policy("tang", tangs[:1]))
    tangs[0].stop()
    monkeypatch.setattr(clevis, "TIMEOUT_SECONDS", 2)
    with socket.create_server(("127.0.0.1", tangs[0].server.port)):
        with pytest.raises(SlipwayError, match="no response within 2 seconds"):
            clevis.unseal(jwe)


@pytest.mark.parametrize("algorithm", [("rsa:2048",), Administrator.algorithm])
def test_the_certificates_owner_decrypts_the_recovery_key(tmp_path, algorithm):
    owner = Administrator(tmp_path / "key", algorithm)
    assert owner.decrypt(encrypt_recovery_key("some key", owner.certificate)) == "some key"


def test_a_certificate_is_checked_when_it_is_given(tmp_path):
    with pytest.raises(SlipwayError, match="RSA or EC"):
        RotateRequest(certificate=Administrator(tmp_path / "key", ("ed25519",)).certificate)
    owner = Administrator(tmp_path / "key")
    with pytest.raises(SlipwayError, match="without its private key"):
        RotateRequest(certificate=owner.certificate + owner.key.read_text())
    exported = RotateRequest(certificate=f"Bag Attributes\n{owner.certificate}")
    assert exported.certificate == owner.certificate
