"""Every secret field has a marker, and the search for the markers tries every query."""

from __future__ import annotations

from base64 import b64encode
from urllib.parse import quote

import pytest
from pydantic import BaseModel, Field, SecretStr

from agent.core.caller import Role
from agent.core.operation import Secret, load_operations
from installer.answers.table import HttpUrl
from tests.cluster.secret_queries import is_harmless, list_calls
from tests.cluster.secret_uses import JOIN_TOKEN, MARKERS, USES
from tests.places import TOP
from tests.secret_fields import is_secret, list_secret_fields, list_spellings
from tests.unit.installer.plan.marker_samples import ANSWERS, walk_secrets

# Secrets that neither a cluster in namespaces nor an answer file can be given, by their test.
TESTED_ELSEWHERE = {
    # They need encrypted disks.
    "tests/root/agent/node/encryption/test_commands.py": (
        "node.encryption.keyring.Keyring.former_keys",
        "node.encryption.keyring.Keyring.node_key",
        "node.encryption.keyring.Keyring.recovery_key",
    ),
    # Only a kit's nodes have them, and the search's second node joins with a token.
    "tests/unit/agent/cluster/forming/test_grants.py": (
        "cluster.forming.grants.GrantSecrets.authority",
        "cluster.forming.grants.GrantSecrets.pacemaker_key",
        "cluster.forming.grants.GrantSecrets.pcsd_token",
        "cluster.kit.ClusterKit.key",
    ),
    # They exist only during an installation and the first boot.
    "tests/root/agent/lifecycle/first_boot/test_webhook.py": (
        "lifecycle.first_boot.webhook.WebhookTarget.token",
    ),
    "tests/unit/installer/answers/test_fetch.py": (
        "installer.answers.locations.PreparedSource.token",
    ),
    "tests/unit/installer/session/test_session.py": (
        "installer.session.protocol.RescueCommand.password",
        "installer.session.protocol.SetPassword.password",
    ),
    "tests/lab/test_console.py": ("installer.session.protocol.SshCredentials.password",),
}
NO_SECRETS = {
    "It is a digest.": (
        "access.sign_in.second_factors.model.Fingerprints.codes",
        "access.sign_in.second_factors.model.Fingerprints.secret",
        "access.sign_in.second_factors.operations.SecretRequest.secret",
        "access.withdrawal.model.AccountState.password",
    ),
    "It is a secret's name.": (
        "installer.plan.model.SealKeys.secret",
        "installer.plan.model.SetPassword.secret",
        "installer.plan.model.WriteSecret.secret",
        "runtime.tasks.model.Task.token",
    ),
    "It is encrypted for the owner of a certificate.": (
        "node.encryption.keyring.Keyring.sealed_recovery_key",
        "node.encryption.model.EncryptionStatus.sealed_recovery_key",
    ),
    "The URL is refused if it has credentials.": (
        "installer.answers.cluster.AptSource.uris",
        "installer.answers.system.System.debian_mirror",
        "installer.answers.system.System.debian_security_mirror",
        "installer.answers.system.System.proxy",
    ),
    "Every host that boots from the network is told the URL.": (
        "image.serve.site.Server.static_url",
    ),
}


def test_every_secret_field_has_a_marker() -> None:
    """Give a new field a marker in tests/cluster/secret_uses.py, or in ANSWERS."""
    planted = {
        *JOIN_TOKEN,
        *(name for marker in MARKERS for name in marker.fields),
        *(name for use in USES for name in use.generated),
        *(name for answer in ANSWERS.values() for name, _ in walk_secrets(answer)),
    }
    excused = {name for names in (TESTED_ELSEWHERE | NO_SECRETS).values() for name in names}
    assert list_secret_fields() == planted | excused
    assert not planted & excused
    assert [path for path in TESTED_ELSEWHERE if not (TOP / path).exists()] == []


def test_every_query_that_an_account_may_call_is_tried() -> None:
    """Give a new required field a value in tests.cluster.secret_queries.SAMPLES."""
    tried = {name for name, _ in list_calls(["node1-5f3a91c0"])}
    operations = load_operations().values()
    allowed = {
        x.name for x in operations if is_harmless(x) and (x.role <= Role.OPERATOR or x.scope)
    }
    # It only starts other operations.
    assert allowed - tried == {"api.task.start"}


def test_each_way_to_declare_a_secret_is_recognized() -> None:
    class Example(BaseModel):
        typed: SecretStr
        nested: dict[str, tuple[Secret, ...]] | None
        hidden: str = Field(repr=False)
        address: HttpUrl
        optional_address: HttpUrl | None
        bind_password: str
        show_password: bool
        comment: str

    plain = [name for name, field in Example.model_fields.items() if not is_secret(name, field)]
    assert plain == ["show_password", "comment"]


@pytest.mark.parametrize("before", ["", "a", "ab"])
def test_an_encoded_secret_is_recognized(before: str) -> None:
    secret = "open sesame/4711"
    text = f"{before}{secret}\n"
    for encoded in (b64encode(text.encode()).decode(), quote(text, safe=""), text.encode().hex()):
        assert any(each in encoded for each in list_spellings(secret))
