"""An installation that is controlled over a serial console keeps that console."""

from __future__ import annotations

import pytest

from installer.session.protocol import AttachFrontEnd, SetDraftValue
from tests.unit.installer.hall import Hall
from tests.unit.installer.plan.console_samples import COM1, DEFAULT


@pytest.mark.parametrize(("console", "expected"), [("ttyS0", [COM1]), ("tty1", None), ("", None)])
def test_settings_entered_on_a_serial_console_request_it(hall: Hall, console, expected) -> None:
    hall.session.inventory = hall.session.inventory.model_copy(update={"consoles": DEFAULT})
    hall.ask(AttachFrontEnd(name="ttyS0", console="ttyS0"), client=1)
    hall.ask(AttachFrontEnd(name="user", console=console), client=2)
    for country in ("at", "de"):
        assert not hall.ask(
            SetDraftValue(path=("global", "country"), value=country), client=2
        ).error
    assert hall.session.draft.get("system", {}).get("kernel-parameters") == expected
