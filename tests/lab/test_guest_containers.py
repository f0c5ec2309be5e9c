"""What people do with containers, on a node with LVM and on one with ZFS."""

from __future__ import annotations

import pytest

from tests.lab import container_scenarios
from tests.lab.container_scenarios import saved
from tests.lab.container_sequence import Sequence
from tests.lab.host import Host

__all__ = ["saved"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


test_the_life_of_a_container = container_scenarios.test_the_life_of_a_container


def test_the_whole_lifecycle_with_a_volume(host: Host) -> None:
    Sequence({host.run("hostname", "--short"): host.ssh}).run()


test_a_failed_create_leaves_nothing = container_scenarios.test_a_failed_create_leaves_nothing


test_a_create_that_is_cut_off_leaves_nothing = (
    container_scenarios.test_a_create_that_is_cut_off_leaves_nothing
)


test_a_container_comes_back_from_a_backup = (
    container_scenarios.test_a_container_comes_back_from_a_backup
)


test_a_backup_that_is_stopped_leaves_nothing = (
    container_scenarios.test_a_backup_that_is_stopped_leaves_nothing
)


test_a_schedule_that_comes_due = container_scenarios.test_a_schedule_that_comes_due
