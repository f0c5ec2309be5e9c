"""Random commands, with failures and power cuts, on LVM and on ZFS."""

from __future__ import annotations

import pytest

from tests.accidents.chance import SEED, seconds
from tests.lab import accidents
from tests.lab.host import Host

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


@pytest.mark.parametrize("pool", [(), ("tank",)], ids=["lvm", "zfs"])
def test_nothing_is_lost(home_host: Host, pool: tuple[str, ...]) -> None:
    print(f"SLIPWAY_RANDOM_SEED={SEED}")
    accidents.copy_to(home_host.ssh)
    own = seconds(600) / home_host.ssh.patience
    argv = (*accidents.PYTHON, "tests.accidents", SEED, str(own), *pool)
    # The last step may be a long one, and leaving nothing behind takes time too.
    done = home_host.ssh.run(argv, check=False, limit=own + 600)
    print(done.stdout)
    assert done.status == 0, done.stderr
    assert " with 0 accidents" not in done.stdout
