"""The fixtures of these tests, most of which they share with the unit tests."""

import pytest

from agent.__main__ import main
from tests.unit.agent.api.authentication.conftest import cluster, node, pass_time, stranger

__all__ = ["cluster", "node", "pass_time", "stranger"]


@pytest.fixture
def create(capsys):
    def create_token(user="anna", *options, name="ci"):
        assert main(["api", "token", "create", name, "--user", user, *options]) == 0
        return capsys.readouterr().out.strip()

    return create_token
