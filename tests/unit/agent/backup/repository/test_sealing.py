"""The requests for a repository's sealed password."""

from types import SimpleNamespace

import pytest

from agent.backup.repository import sealing
from agent.backup.repository.model import Repository
from agent.core.errors import SlipwayError

FRANKFURT = "s3.eu-central-1.amazonaws.com"


@pytest.mark.parametrize(
    "host, region, asked, signed",
    [
        (FRANKFURT, "", FRANKFURT, "eu-central-1"),
        ("s3.amazonaws.com", "eu-central-1", FRANKFURT, "eu-central-1"),
        ("s3.example.org", "", "s3.example.org", "us-east-1"),
    ],
)
def test_requests_are_signed_for_the_buckets_region(monkeypatch, host, region, asked, signed):
    argv = []
    monkeypatch.setattr(sealing, "run", lambda x, **_: argv.extend(x) or SimpleNamespace(stdout=""))
    login = {"username": "a", "secret": "b", "password": "a long password"}
    settings = Repository(location=f"s3:https://{host}/bucket/vault", region=region, **login)
    with pytest.raises(SlipwayError, match="has no repository"):
        sealing.unseal_password(SimpleNamespace(name="vault", settings=settings), "")
    assert f"aws:amz:{signed}:s3" in argv and argv[-1].startswith(f"https://{asked}/bucket?")
