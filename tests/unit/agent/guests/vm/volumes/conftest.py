import json

import pytest

from agent.__main__ import main
from tests.unit.agent.guests.vm.volumes import vms


@pytest.fixture(scope="module")
def node(tmp_path_factory):
    with vms.open_node(tmp_path_factory.mktemp("node")):
        yield


@pytest.fixture
def vm(node, capsys):
    """Runs `slipway vm`, checks its exit status, and returns what it has printed."""

    def call(words, status=0):
        capsys.readouterr()
        seen = main(["vm", *words.split()])
        printed = capsys.readouterr()
        assert seen == status, printed
        return json.loads(printed.out) if "--json" in words else printed.out + printed.err

    yield call
    vms.remove_all()
