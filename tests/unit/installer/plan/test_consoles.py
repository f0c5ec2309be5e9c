"""The node's main console is the screen, unless a serial console was used or requested."""

from __future__ import annotations

from pathlib import Path

import pytest

from installer.inventory.platform_info import console_exists
from installer.plan.model import InstallBootLoader
from tests.unit.installer.answers.files import MINIMAL
from tests.unit.installer.plan.console_samples import COM1, COM2, DEFAULT, SCREEN
from tests.unit.installer.plan.plan_samples import plan


@pytest.mark.parametrize(
    ("requested", "nomodeset", "expected"),
    [
        ([], False, (COM1, SCREEN)),
        ([], True, ("nomodeset", COM1, SCREEN)),
        ([COM1], False, (SCREEN, COM1)),
        ([COM2], False, (SCREEN, COM2)),
    ],
)
def test_the_parameters_of_the_node(requested, nomodeset, expected) -> None:
    data = MINIMAL | {"system": {"kernel-parameters": requested}}
    made = plan(data, consoles=DEFAULT, nomodeset=nomodeset)
    [words] = {x.kernel_parameters for x in made.actions if isinstance(x, InstallBootLoader)}
    assert words[words.index("ro") + 1 :] == expected


def test_a_serial_port_without_a_uart_is_no_console(tmp_path: Path) -> None:
    for name, kind in (("ttyS0", "0\n"), ("ttyS1", "4\n")):
        (tmp_path / "class/tty" / name).mkdir(parents=True)
        (tmp_path / "class/tty" / name / "type").write_text(kind)
    words = (COM1, COM2, "console=ttyS7", "console=hvc0", SCREEN)
    assert [x for x in words if console_exists(x, tmp_path)] == [COM2, "console=hvc0", SCREEN]
