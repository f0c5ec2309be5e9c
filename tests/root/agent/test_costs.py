"""Limits the programs, the CIB's reads and writes, and libvirt's connections of common commands."""

import pytest

from tests.root.agent.counted_member import Cost, counted_member

CREATE = "vm create {} --disk 1G --memory 128M --no-kvm --node node1"


@pytest.fixture(scope="module")
def member(tmp_path_factory):
    with counted_member(tmp_path_factory.mktemp("member")) as made:
        # The first write in a membership also raises the CIB's epoch.
        made.run(CREATE.format("first"))
        yield made


def test_a_vms_life(member):
    member.check(CREATE.format("own"), Cost(60, reads=30, writes=1, connections=4))
    member.check("vm show own", Cost(60, reads=30, connections=4))
    member.check("vm set own --memory 192M", Cost(60, reads=30, writes=1, connections=4))
    member.check("vm snapshot own first", Cost(60, reads=30, writes=2, connections=4))
    member.check("vm delete own", Cost(60, reads=30, writes=2, connections=4))
