"""Controllers without a driver are named in the plan and in its errors."""

import pytest

from agent.core.errors import SlipwayError
from installer.inventory.drivers import find_driverless
from installer.inventory.udev import parse_udev_database
from installer.plan.planner import make_plan
from tests.unit.installer.answers.files import MINIMAL, load
from tests.unit.installer.plan.network.machines import lease, nic
from tests.unit.installer.plan.storage.machines import disk, machine

DEVICES = (
    ("20000", "8086:57B0", "ID_MODEL_FROM_DATABASE=Ethernet Controller E610"),
    ("20000", "14E4:165F", "DRIVER=tg3"),
    ("28000", "8086:2723", "ID_MODEL_FROM_DATABASE=Wi-Fi 6 AX200"),
    ("10400", "1000:00B3", "SUBSYSTEM=pci"),
    ("C0400", "10DF:F600", "SUBSYSTEM=pci"),
    ("C0330", "1912:0014", "SUBSYSTEM=pci"),
)
DATABASE = "P: /devices/virtual/net/lo\n\n" + "\n\n".join(
    f"P: /devices/{n}\nE: PCI_CLASS={kind}\nE: PCI_ID={ids}\n"
    f"E: PCI_SLOT_NAME=0000:0{n}:00.0\nE: {more}"
    for n, (kind, ids, more) in enumerate(DEVICES)
)
E610 = "0000:00:00.0 Ethernet Controller E610 [8086:57b0]"


def plan(*disks, **network):
    found = tuple(find_driverless(parse_udev_database(DATABASE)))
    inventory = machine(*disks).model_copy(update={"driverless": found, **network})
    return make_plan(load(MINIMAL).answer, inventory)


def test_a_plan_warns_of_each():
    warnings = plan(disk("sda"), interfaces=(nic(1),), leases=(lease(),)).warnings
    assert [each.partition("no driver for the ")[2] for each in warnings if "driver" in each] == [
        f"network controller {E610}",
        "storage controller 0000:03:00.0 [1000:00b3]",
        "storage controller 0000:04:00.0 [10df:f600]",
    ]


def test_an_error_names_those_that_may_be_its_cause():
    for disks, named, other in (((), "1000:00b3", E610), ((disk("sda"),), E610, "1000:00b3")):
        with pytest.raises(SlipwayError, match="--stack backports") as raised:
            plan(*disks)
        assert named in str(raised.value) and other not in str(raised.value)
