"""Random rules do what the manual says. The kernel tests repeat this for stateful guests."""

import pytest

from tests.firewall_model import check_random_rules


@pytest.mark.parametrize("seed", range(2))
def test_packets_follow_the_model(seed):
    check_random_rules(seed, stateful=False, rounds=15)
