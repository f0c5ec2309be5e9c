"""A VM from a cloud image, from its creation to its deletion, on an installed node."""

from __future__ import annotations

import pytest

from tests.lab.host import Host
from tests.lab.vm_life import VmLife

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


def test_the_life_of_a_vm(host: Host) -> None:
    storage = "local-zfs" if host.on_zfs else "local"
    VmLife({host.run("hostname", "--short"): host.ssh}, storage).live()
