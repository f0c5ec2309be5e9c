"""Every layout boots in BIOS and UEFI, also without a disk it may lose; a new disk heals it."""

from __future__ import annotations

import shutil
from collections.abc import Iterator

import pytest

from image.tryout.errors import EmulationError
from image.tryout.layouts import LAYOUTS
from image.tryout.spec import FirmwareName
from tests.lab.cells import FIRMWARE, Cell, install_cell
from tests.lab.conftest import empty_folder
from tests.lab.installer import Installer
from tests.lab.layout_checks import Check, checks

pytestmark = [pytest.mark.lab, pytest.mark.matrix]


CHECKS = [
    pytest.param(layout, firmware, check, id=f"{layout}-{firmware}-{name}")
    for layout in LAYOUTS
    for firmware in FIRMWARE
    for name, check in checks(layout, firmware).items()
]


class Cells:
    """Installs a cell when its first check comes, and keeps it until the next cell's."""

    def __init__(self, installer: Installer) -> None:
        self.installer = installer
        self.last: Cell | None = None
        self.tried = ""

    def get(self, layout: str, firmware: FirmwareName) -> Cell:
        """The cell; its seconds are in out/lab/layout-<cell>/seconds.json.

        Raises EmulationError at once when its installation has failed before.
        """
        name = f"layout-{layout}-{firmware}"
        if self.last is None or self.last.logs.name != name:
            self.drop()
            if name == self.tried:
                raise EmulationError("the installation failed in an earlier check", where=name)
            self.tried = name
            logs = empty_folder(name)
            self.last = install_cell(layout, firmware, self.installer, logs)
        return self.last

    def drop(self) -> None:
        """Remove the disks of the last cell."""
        if self.last:
            shutil.rmtree(self.last.node.home)
        self.last = None


@pytest.fixture(scope="module")
def cells(installer: Installer) -> Iterator[Cells]:
    made = Cells(installer)
    yield made
    made.drop()


@pytest.mark.parametrize(("layout", "firmware", "check"), CHECKS)
def test_layout(layout: str, firmware: FirmwareName, check: Check, cells: Cells) -> None:
    check(cells.get(layout, firmware))
