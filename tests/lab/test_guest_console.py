"""A virtual machine's consoles in Cockpit, seen and used with a real browser."""

from __future__ import annotations

import pytest

from tests.lab import console_scenarios
from tests.lab.console_scenarios import browser

__all__ = ["browser"]

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


test_a_machine_made_in_cockpit = console_scenarios.test_a_machine_made_in_cockpit


test_the_serial_console = console_scenarios.test_the_serial_console


test_the_screen = console_scenarios.test_the_screen
